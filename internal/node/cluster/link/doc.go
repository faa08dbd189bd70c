// Package link connects the nodes of a cluster: each pair has one connection, with mutual TLS by
// the cluster's own authority.
//
// The node with the lower id connects to the other one, and connects again when the connection
// breaks. Frames that were not received then are lost. Package relay sends them again.
//
// Invariants:
//
//  1. For each peer, the calls of Config.Connected, Receive and Disconnected come one after the
//     other, and each connection has one Connected and one Disconnected around its frames.
//  2. Send never waits. If a peer does not read, Send drops messages, and calls Config.Resend
//     when there is room again.
//  3. A node accepts only nodes that its own storage lists. So a copy of a cluster's storage does
//     not join the cluster.
package link
