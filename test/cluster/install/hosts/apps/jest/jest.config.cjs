const projectFor = (testEnvironment) => ({ testEnvironment, testRegex: "\\.check\\.cjs$" });

module.exports = { projects: ["node", "jsdom"].map(projectFor), testTimeout: 60_000 };
