// Package post sends the deliveries of topics and feeds to URLs. It imports only the standard library.
//
// Invariants:
//
//  1. A request goes to a URL that the operator allows, or to a public address. The address that was
//     checked is the one that is dialled, without a proxy. The two kinds share no connection.
//  2. No redirect is followed. The time of a request, its response and the idle connections are bounded.
//  3. The package puts no secret into an error, nor the password, path or query of a URL.
//  4. Each secret of a request gives it one signature by Standard Webhooks.
//  5. A request that requires a receipt succeeds only if the answer returns its id.
package post
