"""The built-in jobs. Each is written like a user's job file."""
