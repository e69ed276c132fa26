#pragma once

// Boost.Test, with shorter expansions of its most frequent macros. Tests include this header.
//
// Boost's macros construct strings and streams at every test case and assertion, which makes up a
// large part of the tests' code and compile time. The replacements do that in functions. Boost
// still evaluates, prints and counts each assertion.

#include <boost/test/unit_test.hpp>
#include <cstddef>

// As with Boost's own macros, the compiler should not warn about the expansions.
#pragma GCC system_header

namespace hogwild::unit_test {

namespace tools = boost::test_tools::tt_detail;

/// Records the position that Boost.Test prints after an exception or a crash.
inline void set_checkpoint(const char* file, std::size_t line) noexcept {
  boost::unit_test::unit_test_log.set_checkpoint(file, line);
}

/// Counts an assertion, and logs `text` if it failed. A failure of level REQUIRE throws.
inline void report(const boost::test_tools::assertion_result& result, const char* text,
                   const char* file, std::size_t line, tools::tool_level level) {
  tools::report_assertion(result, BOOST_TEST_LAZY_MSG(text), file, line, level,
                          tools::CHECK_BUILT_ASSERTION, 0);
}

/// Evaluates one of Boost's expression templates, and reports the result.
void check(const auto& expression, const char* text, const char* file, std::size_t line,
           tools::tool_level level) {
  report(expression.evaluate(), text, file, line, level);
}

/// Adds a test case to the current suite. The result only serves to initialize a static variable.
inline bool add_case(void (*run)(), const char* name, const char* file, std::size_t line,
                     boost::unit_test::decorator::collector_t& decorators) {
  const boost::unit_test::ut_detail::auto_test_unit_registrar registrar(
      boost::unit_test::make_test_case(run, name, file, line), decorators);
  return true;
}

}  // namespace hogwild::unit_test

#undef BOOST_TEST_PASSPOINT
#define BOOST_TEST_PASSPOINT() ::hogwild::unit_test::set_checkpoint(__FILE__, __LINE__)

// BOOST_TEST and BOOST_TEST_REQUIRE with one argument.
#undef BOOST_TEST_TOOL_ET_IMPL
#define BOOST_TEST_TOOL_ET_IMPL(condition, level)                                              \
  (BOOST_TEST_PASSPOINT(),                                                                     \
   ::hogwild::unit_test::check(::boost::test_tools::assertion::seed()->*condition, #condition, \
                               __FILE__, __LINE__, ::hogwild::unit_test::tools::level))

#undef BOOST_CHECK
#define BOOST_CHECK(condition)                                                                \
  (BOOST_TEST_PASSPOINT(),                                                                    \
   ::hogwild::unit_test::report(static_cast<bool>(condition), #condition, __FILE__, __LINE__, \
                                ::hogwild::unit_test::tools::CHECK))

// All test cases. A fixture uses its constructor and destructor: setup() and teardown() are not
// called.
#undef BOOST_FIXTURE_TEST_CASE_WITH_DECOR
#define BOOST_FIXTURE_TEST_CASE_WITH_DECOR(name, Fixture, decorators)                        \
  struct name : Fixture {                                                                    \
    void test_method();                                                                      \
  };                                                                                         \
  static void name##_invoker() {                                                             \
    BOOST_TEST_PASSPOINT();                                                                  \
    name test;                                                                               \
    test.test_method();                                                                      \
  }                                                                                          \
  [[maybe_unused]] static const bool name##_is_added =                                       \
      ::hogwild::unit_test::add_case(name##_invoker, #name, __FILE__, __LINE__, decorators); \
  void name::test_method()
