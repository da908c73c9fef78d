import { LIVE_SEEDS, testSeeds } from "../seed-tests";

testSeeds(LIVE_SEEDS, import.meta.path);
