package raft

// Compact replaces the applied entries in the store with a snapshot now.
func (l *Log) Compact() { l.takeSnapshot(0, atOnce) }
