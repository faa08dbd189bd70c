//go:build !unix

package session

// writeNow writes nothing: Conn.writeBuffer does.
func writeNow(uintptr, []byte) int { return 0 }
