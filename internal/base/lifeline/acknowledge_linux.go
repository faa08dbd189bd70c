package lifeline

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// isUnacknowledged reports whether TCP is retransmitting, and has had no acknowledgement for a time. The kernel of a busy
// process acknowledges, or closes its window. TCP_USER_TIMEOUT would end the connection for a closed window, too.
func isUnacknowledged(socket net.Conn, limit time.Duration) (unacknowledged bool) {
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(descriptor uintptr) { // it fails only for a closed socket
		info, err := unix.GetsockoptTCPInfo(int(descriptor), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil || info.Retransmits == 0 {
			return
		}
		sinceSent := time.Duration(info.Last_data_sent) * time.Millisecond
		sinceAcknowledged := time.Duration(info.Last_ack_recv) * time.Millisecond
		unacknowledged = sinceAcknowledged > max(sinceSent, limit)
	})
	return unacknowledged
}
