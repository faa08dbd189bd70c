//go:build !linux

package lifeline

import (
	"net"
	"time"
)

// isUnacknowledged leaves a lost machine to the timeouts of TCP and of the requests.
func isUnacknowledged(net.Conn, time.Duration) bool { return false }
