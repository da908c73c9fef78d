/** Includes the tests of `examples/` in `npm test`. */
import "../examples/reports/app.test";
