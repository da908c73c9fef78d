/** The larger bounds of the exploration of enrollment. It starts no processes. */
import { testScenario } from "../../checker/exploration/scenario-tests";
import { LARGE } from "../../checker/exploration/scenarios";

for (const scenario of LARGE) testScenario(scenario);
