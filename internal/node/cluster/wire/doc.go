// Package wire defines the frames that nodes of a cluster send to each other.
//
// A request that reaches a node without its partition is forwarded as KindRequest. Messages
// between partitions of different log groups travel as KindDeliver, and their
// acknowledgements as KindAck. KindOpened and KindClosed tell other nodes where the
// partitions are.
//
// The package has no connections; they are in package link.
package wire
