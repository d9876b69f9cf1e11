// build.py compiles this file to find a compiler for the runtime. Of the features that the runtime uses, `constexpr`
// was the last to be implemented.
constexpr bool SUPPORTS_C23 = true;
