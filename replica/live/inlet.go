package live

import (
	"net"
	"syscall"
)

// consumer is the loop, as a receiver sees it.
type consumer interface {
	notify()
	drive()
}

// inlet is an accepted connection. If a message comes alone, its receiver steps the node itself, which
// saves the wake-up of another thread. If more follow, it reads on, so that they share a sync.
type inlet struct {
	net.Conn
	consumer consumer
	owes     bool // the consumer does not know of the last message
}

// queued notes a message that is in the inbox.
func (in *inlet) queued(alone bool) {
	if in.owes = alone; !alone {
		in.consumer.notify()
	}
}

// Read passes the last message on before it waits.
func (in *inlet) Read(b []byte) (int, error) {
	if in.owes {
		in.owes = false
		if n, empty := in.readNow(b); empty {
			in.consumer.drive()
		} else if in.consumer.notify(); n > 0 {
			return n, nil
		}
	}
	return in.Conn.Read(b)
}

// readNow reads without waiting, and reports whether the socket is known to be empty. After an error,
// the next read fails too.
func (in *inlet) readNow(b []byte) (n int, empty bool) {
	c, ok := in.Conn.(*net.TCPConn)
	if !ok {
		return 0, false
	}
	socket, err := c.SyscallConn()
	if err == nil {
		_ = socket.Read(func(descriptor uintptr) bool {
			n, err = syscall.Read(int(descriptor), b)
			return true
		})
	}
	return n, err == syscall.EAGAIN
}
