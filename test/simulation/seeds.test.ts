import { QUICK_SEEDS, testSeeds } from "./seed-tests";

testSeeds(QUICK_SEEDS, import.meta.path);
