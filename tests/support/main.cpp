#define BOOST_TEST_MODULE hogwild
#include <boost/test/unit_test.hpp>
