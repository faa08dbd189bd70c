package httpapi

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
)

// needsParts reports whether an answer would delay the others, and the client can join its parts.
func (c *connection) needsParts(a *clientwire.Answer) bool {
	return c.parts != nil && len(a.Payload.Body) > clientwire.BodyBytesMax
}

// send sends an answer, and waits for room. Parts wait for the client, because the buffers of the network would
// take megabytes, and put them before each small answer.
func (c *connection) send(a clientwire.Answer) {
	for inParts := c.needsParts(&a); inParts && len(a.Payload.Body) > clientwire.PartBytes; {
		select {
		case c.parts <- struct{}{}:
		case <-c.ended:
			return
		}
		part := msg.Payload{Body: a.Payload.Body[:clientwire.PartBytes]}
		c.conn.Send((&clientwire.Answer{Kind: clientwire.KindPart, Number: a.Number, Payload: part}).Append)
		a.Payload.Body = a.Payload.Body[clientwire.PartBytes:]
	}
	c.conn.Send(a.Append)
}

// partTaken makes room for another part.
func (c *connection) partTaken() {
	select {
	case <-c.parts:
		c.partsMoved.Add(1)
	default:
	}
}

// partsProgress returns a counter that stays the same only while the client leaves parts unconfirmed.
func (c *connection) partsProgress() uint64 {
	if len(c.parts) == 0 {
		return c.partsMoved.Add(1)
	}
	return c.partsMoved.Load()
}
