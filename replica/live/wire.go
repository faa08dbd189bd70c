package live

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/shared"
)

// protocol is the name and version of the protocol in the TLS handshake.
//
// A connection carries messages from the node that has dialed. After the handshake it sends a
// hello, and the other end answers with a verdict, which it repeats as a heartbeat. A message
// is its kind, its cause, and the lengths and bytes of its path and body; numbers are varints.
const protocol = "holdfast-replica/1"

const (
	// MessageBytesMax is the size of the largest encoded message. A node that sends a larger
	// one stops; package transfer moves larger state.
	MessageBytesMax = 64 << 20
	// clientBytesMax is that size for Config.Clients: twice a command of package byzantine.
	clientBytesMax = 128 << 10
	// pathBytesMax is far above the length of any path that a person can read.
	pathBytesMax = 64 << 10
)

// hello names the ends of a connection.
type hello struct {
	From, To replica.ID
	Stream   bool // after one verdict, the connection belongs to the application
}

// verdict is the answer to a hello.
type verdict byte

const (
	accepted    verdict = 1 + iota
	misdialed           // To is another node
	stranger            // From is not a peer
	unconfirmed         // the key of From is not known until its address has answered
	impostor            // From has another key, or another history
	successor           // follows misdialed: the node has taken the place of To
)

// String describes a verdict to the node that has dialed.
func (v verdict) String() string {
	switch v {
	case misdialed:
		return "the node at this address has another ID: give all nodes the same list of peers"
	case stranger:
		return "the peer does not know this node: add it there"
	case unconfirmed:
		return "the peer has not yet reached this node at its address"
	case impostor:
		return "the peer knows another key for this node, or earlier data: after a loss of data, join under a new ID"
	}
	return fmt.Sprintf("verdict %d", v)
}

// The kinds of messages.
const (
	forComponent = 1 + iota
	introduction // the body is a list for ParsePeers
)

// message is an encoded message.
type message struct {
	kind  byte
	cause uint64 // the sender's step
	path  string
	body  []byte
	cuts  []shared.Cut // parts of the body that go straight to the peer's queue
}

func (m message) bytes() int { return len(m.path) + m.bodyBytes() }

func (m message) bodyBytes() int {
	size := len(m.body)
	for _, c := range m.cuts {
		size += len(c.Bytes)
	}
	return size
}

func (m message) append(b []byte) []byte {
	size := m.bodyBytes()
	b = appendField(binary.AppendUvarint(append(b, m.kind), m.cause), m.path)
	b = slices.Grow(binary.AppendUvarint(b, uint64(size)), size)

	from := 0
	for _, c := range m.cuts {
		b = append(append(b, m.body[from:c.At]...), c.Bytes...)
		from = c.At
	}
	return append(b, m.body[from:]...)
}

func readMessage(r *bufio.Reader, bodyBytesMax uint64) (m message, err error) {
	if m.kind, err = r.ReadByte(); err != nil {
		return m, err
	}
	if m.cause, err = binary.ReadUvarint(r); err != nil {
		return m, err
	}
	path, err := readField(r, pathBytesMax)
	if err != nil {
		return m, err
	}
	m.path = string(path)
	m.body, err = readField(r, bodyBytesMax)
	return m, err
}

func readField(r *bufio.Reader, limit uint64) ([]byte, error) {
	length, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if length > limit {
		return nil, fmt.Errorf("a field of a message has %d bytes, want at most %d", length, limit)
	}
	field := make([]byte, length)
	_, err = io.ReadFull(r, field)
	return field, err
}
