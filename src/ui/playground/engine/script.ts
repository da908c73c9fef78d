/** A lesson is a script that acts on the world, and waits for the reader and for the cluster. */
import type { Plan, Switch } from "./plan";
import type { World } from "./world";

/** Stops time until the reader presses the button. */
export interface Prompt {
  readonly text: string;
  readonly button: string;
}

/** Lets time pass until the condition holds. */
export interface Wait {
  readonly text: string;
  readonly until: () => boolean;
  /** Multiplies the playback speed, for a long wait. */
  readonly pace: number;
}

/** It returns the conclusion. */
export type Script = Generator<Prompt | Wait, string, void>;

export interface Lesson extends Pick<Plan, "seed" | "nodes"> {
  readonly id: string;
  readonly title: string;
  /** The rule that this lesson shows to be necessary, if it is an experiment. */
  readonly breaks?: Switch;
  /** The number of prompts in the script. */
  readonly prompts: number;
  /** Whether the first election is already over when the lesson opens. */
  readonly startsWithLeader: boolean;
  play(world: World): Script;
}

export const prompt = (text: string, button: string): Prompt => ({ text, button });
export const wait = (text: string, until: () => boolean, pace = 1): Wait => ({ text, until, pace });
