// Package access guards the HTTP ports of this module: TLS, logins, roles and the audit log.
//
// A [Guard] finds the [Caller] of a request by a token, a client certificate or OpenID Connect, and
// compares it with the [Need] of the request. Each port has its own table of needs.
//
// Invariants:
//
//  1. A port beyond loopback has TLS and a login, unless Config.Insecure is set.
//  2. The zero Need is the strictest: the role operate, without limits or a prefix.
//  3. A request that begins after a change of a file sees the change. While the tokens file is
//     invalid, none of its tokens is accepted.
//  4. A request in progress is cancelled when its caller loses the right to make it, or gets
//     another grant.
//  5. No token is stored, logged or passed to a handler. The audit log has no body.
//  6. The audit log has the line of a request before its client has the answer.
//  7. A key that the OpenID Connect provider has withdrawn is accepted for the max-age of its keys, and
//     for at most an hour, unless the provider is down.
//  8. A [Port] parses a request once. Its need, its line in the audit log and its handler use that result.
//
// Package login is the client's side. SECURITY.md has the threat model.
package access
