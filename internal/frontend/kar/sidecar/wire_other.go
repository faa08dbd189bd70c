//go:build !unix

package sidecar

import "net"

// isQuiet returns false, because it cannot check: no connection is used again.
func isQuiet(net.Conn) bool { return false }
