/** Includes the tests of `examples/` in `npm run test:sweep`. */
import "../examples/reports/app.test";
