// Compiles the implementation of Asio and of its TLS support once, instead of in every translation
// unit that includes them.
#include <boost/asio/impl/src.hpp>
#include <boost/asio/ssl/impl/src.hpp>
