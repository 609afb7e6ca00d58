"""The error that users see."""


class AnalyticsError(Exception):
    """An export or a job is invalid, or a job has failed."""
