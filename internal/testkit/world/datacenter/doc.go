// Package datacenter simulates the surroundings of the nodes of a cluster: the network between
// them, in place of package link, and their database, in place of package postgres.
//
// Invariants:
//
//  1. A connection delivers a prefix of the frames of each direction, in order, between one
//     call of Connected and one of Disconnected. Only a full link drops single messages, and
//     then it calls Resend.
//  2. A commit takes effect at most once. It may do so after its node has died.
//  3. After Heal, all living nodes reach the database and each other.
//
// The package does not know what frames and commits mean.
package datacenter
