// Package web makes the HTTP servers of this module.
//
// Browsers on the same machine can reach every server of Holdfast: a web page may send
// requests to 127.0.0.1, and the owner of a domain may point its name there (DNS
// rebinding). This package refuses both kinds of requests.
//
// Invariants:
//
//  1. A request body that makes no progress for a minute ends its request, whether a
//     handler or net/http reads it. So does an answer that its client does not read
//     for two minutes.
//  2. A server on a loopback address answers only requests for localhost, for a
//     loopback address and for the names in its configuration.
//  3. Handlers get no requests from web pages of another origin, except from those in
//     the configuration, and links if GET changes nothing.
//  4. A handler behind [Detached] may keep the strings and the context of a request, in any server.
//  5. [CheckDirect] returns an error only for a request that has a sign of a proxy.
//
// The package knows neither routes nor formats: Config.Refuse writes the answers to
// refused requests.
package web
