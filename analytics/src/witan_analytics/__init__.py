"""MapReduce and SQL over an export of a Witan ledger."""

from .errors import AnalyticsError
from .export import Export, Record
from .job import Job
from .mapreduce import run

__all__ = ["AnalyticsError", "Export", "Job", "Record", "run"]
