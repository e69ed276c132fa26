#define BOOST_TEST_MODULE sgd
#include <boost/test/unit_test.hpp>
