import js from "@eslint/js";

export default [
  js.configs.recommended,
  {
    rules: {
      // tsc reports undefined names, and knows the globals of a browser.
      "no-undef": "off",
      eqeqeq: "error",
      "no-var": "error",
      "prefer-const": "error",
    },
  },
];
