import { SWEEP_SEEDS, testSeeds } from "../seed-tests";

testSeeds(SWEEP_SEEDS, import.meta.path);
