"""Compares the call results that a document states with those of its proved receipt."""

import base64
from collections.abc import Mapping
from typing import Any

from ..calls import CallResult, FailedCall
from ..errors import ProofError
from ..limits import MAX_CONTRACT_OPS, MAX_RESULT_BYTES
from ..parsing import items, optional, required, to_hex
from .results import VerifiedOutcome


def check_calls(document: Mapping[str, Any], proved: VerifiedOutcome) -> None:
    """Accepts a document without a `result`, which states nothing. A failure's `message` is not proved."""
    result = optional(document, "result", dict)
    if result is None:
        return
    failure = optional(result, "failedCall", dict)
    if (None if failure is None else FailedCall.from_json(failure)) != proved.failed_call:
        raise ProofError("WRONG_RESULT", "failedCall in the document differs from the receipt")
    stated = items(result, "calls", MAX_CONTRACT_OPS)
    encoding = optional(document.get("proof", document), "encoding", str) or "hex"
    if stated and document.get("encoding", encoding) != encoding:
        raise ProofError("WRONG_RESULT", "calls in the document have two encodings")
    if len(stated) != len(proved.calls) or not all(
        _states(view, call, encoding) for view, call in zip(stated, proved.calls, strict=True)
    ):
        raise ProofError("WRONG_RESULT", "calls in the document differ from the receipt")


def _states(view: object, call: CallResult, default_encoding: str) -> bool:
    encoding = optional(view, "encoding", str) or default_encoding
    return (
        required(view, "contract", str) == call.contract
        and required(view, "fuelUsed", int) == call.fuel_used
        and required(view, "firstEvent", int) == call.first_event
        and _is_text_of(required(view, "output", str), call.output, encoding)
        and len(events := items(view, "events", MAX_RESULT_BYTES // 4)) == len(call.events)
        and all(_is_text_of(text, event, encoding) for text, event in zip(events, call.events, strict=True))
    )


def _is_text_of(text: object, data: bytes, encoding: str) -> bool:
    if encoding == "utf8":
        return isinstance(text, str) and text.encode(errors="surrogatepass") == data
    if encoding == "base64":
        return text == base64.b64encode(data).decode()
    return encoding == "hex" and text == to_hex(data)
