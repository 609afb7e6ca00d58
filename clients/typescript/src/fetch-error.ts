// Classifies the errors of `fetch`. Node.js names the cause; a browser does not, so there a request may always have been sent.

import { TransportError, unsent } from "./errors.js";

interface Cause {
  code?: unknown;
  syscall?: unknown;
  message?: unknown;
  errors?: unknown;
}

const UNREACHABLE = ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "UND_ERR_CONNECT_TIMEOUT"];
/** The failures of certificate verification, and of a handshake with a peer that speaks no common protocol. */
const BAD_TLS = /CERT(?!IFICATE_REQUIRED)|^(UNABLE_TO_|INVALID_(CA|PURPOSE)$|PATH_LENGTH|ERR_SSL_.*(VERSION|HANDSHAKE|PACKET_LENGTH))/;

/** Converts an error that `fetch` threw before any response arrived. */
export function fetchError(error: unknown, message: string): TransportError {
  const cause = (error as { cause?: Cause } | undefined)?.cause ?? {};
  if (BAD_TLS.test(String(cause.code)) || cause.message === "bad port") return unsent(message, false);
  return isUnreachable(cause) ? unsent(message) : new TransportError(message);
}

function isUnreachable({ code, syscall, message, errors }: Cause): boolean {
  // A name with several addresses has one error for each.
  if (Array.isArray(errors) && errors.length > 0) return errors.every(isUnreachable);
  if (UNREACHABLE.includes(String(code)) || syscall === "connect" || syscall === "getaddrinfo") return true;
  return /before secure TLS connection was established/.test(String(message));
}
