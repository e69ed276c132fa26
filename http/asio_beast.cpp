// Compiles the implementation of Asio, Asio's TLS support and Beast once, instead of in every
// translation unit that includes them.
#include <boost/asio/impl/src.hpp>
#include <boost/asio/ssl/impl/src.hpp>
#include <boost/beast/src.hpp>
