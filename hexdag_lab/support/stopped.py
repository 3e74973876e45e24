"""The exception that ends a running call. Code that catches everything has to let it pass."""


class Stopped(BaseException):
    """Raised in a call that is to end. A BaseException, so that `except Exception` does not catch it."""
