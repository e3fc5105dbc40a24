"""The version of this package, which is independent of Perigee's."""

__version__ = "0.3.0"
