/** The oracle of the run, for the simulated programs. They can read a global of the scenario only by its bare name. */
declare const findSearchOracle;

export const oracle = findSearchOracle();
