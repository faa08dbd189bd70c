package duplex

import "net"

// gathered is a socket that writes as a Conn does.
type gathered struct {
	net.Conn
	frames *Conn
}

// Gather returns a socket for a protocol with its own frames, whose writes go out together if they are ready together.
// HTTP/2 in net/http would otherwise make a system call for each frame of each stream.
//
// Write returns before its bytes are written. If that fails, the socket is closed, so its reader gets the error.
// Close drops the bytes that wait.
func Gather(socket net.Conn) net.Conn {
	g := &gathered{Conn: socket, frames: New(socket)}
	go g.frames.write()
	return g
}

// Write implements net.Conn.
func (g *gathered) Write(data []byte) (int, error) {
	c := g.frames
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awaitRoom(); c.ending {
		return 0, net.ErrClosed
	}
	if len(c.out) == 0 {
		c.ready.Signal()
	}
	c.out = append(c.out, data...)
	return len(data), nil
}

// Close implements net.Conn.
func (g *gathered) Close() error {
	err := g.Conn.Close()
	g.frames.End()
	return err
}
