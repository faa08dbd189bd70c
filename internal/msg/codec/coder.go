package codec

import "github.com/holdfast-io/holdfast/internal/msg"

// Coder has the memory that Append and Decode allocate in each call. The zero value is ready for one goroutine.
type Coder struct {
	visitor Visitor
	decoder msg.Decoder
	buffer  []byte
}

// Encode returns the encoding of a noun, in memory of its own.
func (c *Coder) Encode(n Noun) []byte {
	c.visitor = Visitor{encoding: true, b: c.buffer[:0]}
	n.Fields(&c.visitor)
	c.buffer = c.visitor.b
	return append([]byte(nil), c.buffer...)
}

// Decode is like the function Decode.
func (c *Coder) Decode(name string, b []byte, n Noun) error {
	c.decoder, c.visitor = msg.NewDecoder(name, b), Visitor{d: &c.decoder}
	c.visitor.decode(n)
	return c.decoder.Err()
}
