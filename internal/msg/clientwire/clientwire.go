// Package clientwire defines the frames of the binary connection between package client and a
// server. docs/guide/reference/client-connection.md describes them.
//
// Invariants:
//
//  1. A call, its reply and the end of a wait have the bytes that package cluster/wire gives
//     them between nodes.
//  2. A Request has no field that a client could not set over HTTP. The decoder refuses the
//     other fields of nodes.
//  3. A frame that decodeUsual accepts has the same value for decodeAny.
//
// The package has no connections; they are in package duplex.
package clientwire

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

const (
	// Protocol is the value of the header Upgrade.
	Protocol = "holdfast-client/1"
	// Path is the path of the upgrade. Each login may read it.
	Path = "/v1/whoami"
	// HeaderNode has the id of the node that a client expects, if a server has named the address.
	HeaderNode = "Holdfast-Node"
	// HeaderParts is in the upgrade of a client that knows KindPart.
	HeaderParts = "Holdfast-Parts"
)

// Limits of a connection. A client sends requests beyond them over HTTP.
const (
	// OpenMax limits the requests without an answer. Their bodies may have 1 GiB.
	OpenMax = 4096
	// BodyBytesMax limits the body of a request, which delays all requests behind it.
	BodyBytesMax = 256 << 10
	// HeadBytesMax limits the texts of a request together. Over HTTP they may have twice as much.
	HeadBytesMax = 32 << 10
	// HeadersMax limits the headers of a request.
	HeadersMax = 256
	// RequestBytesMax limits a frame to a server: the body, the texts, and their tags and lengths.
	RequestBytesMax = BodyBytesMax + 2*HeadBytesMax
	// AnswerBytesMax limits the body of an answer, as package client does over HTTP.
	AnswerBytesMax = 256 << 20
)

// An answer with a body above BodyBytesMax travels in parts.
const (
	// PartBytes is the size of a part.
	PartBytes = 64 << 10
	// PartsMax limits the parts without a KindTaken. They delay an answer no more than one body does.
	PartsMax = BodyBytesMax / PartBytes
)

// Kind is the type of a frame. The numbers are on the wire; those below 30 are of package cluster/wire.
type Kind uint8

// The kinds of frames, with the fields that they use.
const (
	KindCall     Kind = 3  // to the server: Number, and Operation to Identity
	KindReply    Kind = 4  // to the client: Number, Status, Outcome, Payload
	KindLeave    Kind = 5  // to the server: Number, whose caller has stopped waiting
	KindExchange Kind = 30 // to the server: Number, Method, Path, Headers, Payload.Body
	KindDeclined Kind = 31 // to the client: Number, which was not processed and needs HTTP
	KindOwners   Kind = 32 // to the client: Owners
	KindPart     Kind = 33 // to the client: Number, Payload.Body; the KindReply has the end of the body
	KindTaken    Kind = 34 // to the server: a part has arrived
)

// Request is a frame from a client.
type Request struct {
	Kind   Kind
	Number uint64 // names a request among those of the connection that have no answer

	Operation   msg.Operation
	Target      msg.Ref
	Handler     string
	Payload     msg.Payload
	Traceparent string
	Identity    msg.Identity

	Method  string
	Path    string       // escaped, with its query
	Headers []msg.Header // of HTTP
}

// Fits reports whether a request is within the limits of a connection.
func (r *Request) Fits() bool {
	head := len(r.Target.Kind) + len(r.Target.Key) + len(r.Handler) + len(r.Payload.ContentType) + len(r.Traceparent) +
		len(r.Identity.IdempotencyKey) + len(r.Method) + len(r.Path)
	for _, h := range r.Headers {
		head += len(h.Name) + len(h.Value)
	}
	return head <= HeadBytesMax && len(r.Headers) <= HeadersMax && len(r.Payload.Body) <= BodyBytesMax
}

// Append appends the encoding of the frame.
func (r *Request) Append(b []byte) []byte {
	b = r.appendCall(b)
	b = msg.AppendStringField(b, 30, r.Method)
	b = msg.AppendStringField(b, 31, r.Path)
	for _, h := range r.Headers {
		b = appendPair(b, 32, h.Name, h.Value)
	}
	return b
}

// Decode sets the request to that of a frame, and keeps no reference to b. Names that are equal to
// those of the last request share their memory. After msg.ErrUnknownField, Kind and Number are valid.
func (r *Request) Decode(b []byte) error {
	if r.decodeUsual(b) {
		return nil
	}
	return r.decodeAny(b)
}

func (r *Request) decodeAny(b []byte) error {
	*r = Request{}
	d := msg.NewDecoder("Frame", b)
	for d.Next() {
		switch d.Field() {
		case 1:
			r.Kind = Kind(d.Uint8())
		case 4:
			r.Number = d.Uvarint()
		case 6:
			d.Fail(r.decodeCall(d.Sub("Request")))
		case 30:
			r.Method = d.Text()
		case 31:
			r.Path = d.Text()
		case 32:
			if name, value := decodePair(&d); len(r.Headers) < HeadersMax {
				r.Headers = append(r.Headers, msg.Header{Name: name, Value: value})
			} else {
				d.Fail(fmt.Errorf("%w: more than %d headers", msg.ErrMalformed, HeadersMax))
			}
		default:
			d.Unknown()
		}
	}
	return d.Err()
}

func (r *Request) decodeCall(d msg.Decoder) error {
	for d.Next() {
		switch d.Field() {
		case 1:
			r.Operation = msg.Operation(d.Uint8())
		case 2:
			d.Fail(r.decodeTarget(d.Sub("Ref")))
		case 3:
			r.Handler = d.Text()
		case 4:
			r.Payload = d.Payload()
		case 6:
			r.Traceparent = d.Text()
		case 7:
			r.Identity = d.Identity()
		default:
			d.Unknown()
		}
	}
	return d.Err()
}

func (r *Request) decodeTarget(d msg.Decoder) error {
	for d.Next() {
		switch d.Field() {
		case 2:
			r.Target.Kind = d.Text()
		case 3:
			r.Target.Key = d.Text()
		default:
			d.Unknown()
		}
	}
	return d.Err()
}

// shared returns a text as a string, without an allocation if it equals last.
func shared(text []byte, last string) string {
	if string(text) == last {
		return last
	}
	return string(text)
}

// Answer is a frame from a server.
type Answer struct {
	Kind    Kind
	Outcome crossing.Outcome
	Number  uint64
	Status  int         // of HTTP
	Payload msg.Payload // the body of HTTP; that of a call does not end with the added newline
	Owners  Owners
}

// fieldOutcome is not below msg.CriticalBelow, so that older clients skip it.
const fieldOutcome = 1000

// Owners says where the partitions of a cluster are.
type Owners struct {
	Partitions int
	Groups     []Node // by number; the zero Node stands for the sender, and for no owner
}

// Node is a node of a cluster.
type Node struct{ ID, URL string }

// Append appends the encoding of the frame.
func (a *Answer) Append(b []byte) []byte {
	b = a.appendReply(b)
	b = msg.AppendUvarintField(b, 33, uint64(a.Status))
	b = msg.AppendUvarintField(b, 34, uint64(a.Owners.Partitions))
	for _, n := range a.Owners.Groups {
		b = appendPair(b, 35, n.ID, n.URL)
	}
	if a.Outcome != crossing.Unmarked {
		b = msg.AppendUvarintField(b, fieldOutcome, uint64(a.Outcome))
	}
	return b
}

// Decode sets the answer to that of a frame, and keeps no reference to b.
func (a *Answer) Decode(b []byte) error {
	if a.decodeUsual(b) {
		return nil
	}
	return a.decodeAny(b)
}

func (a *Answer) decodeAny(b []byte) error {
	*a = Answer{}
	d := msg.NewDecoder("Frame", b)
	for d.Next() {
		switch d.Field() {
		case 1:
			a.Kind = Kind(d.Uint8())
		case 4:
			a.Number = d.Uvarint()
		case 7:
			reply := d.Sub("Reply")
			for reply.Next() {
				if reply.Field() == 2 {
					a.Payload = reply.Payload()
				} else {
					reply.Unknown()
				}
			}
			d.Fail(reply.Err())
		case 33:
			a.Status = int(d.Uint16())
		case 34:
			a.Owners.Partitions = int(d.Uint16())
		case 35:
			id, url := decodePair(&d)
			a.Owners.Groups = append(a.Owners.Groups, Node{id, url})
		case fieldOutcome:
			a.Outcome = crossing.Outcome(d.Uint8())
		default:
			d.Unknown()
		}
	}
	return d.Err()
}

func appendPair(b []byte, field msg.FieldNumber, first, second string) []byte {
	b, mark := msg.OpenMessage(b, field, len(first)+len(second))
	return msg.CloseMessage(msg.AppendStringField(msg.AppendStringField(b, 1, first), 2, second), mark)
}

func decodePair(d *msg.Decoder) (first, second string) {
	pair := d.Sub("a pair")
	for pair.Next() {
		switch pair.Field() {
		case 1:
			first = pair.Text()
		case 2:
			second = pair.Text()
		default:
			pair.Unknown()
		}
	}
	d.Fail(pair.Err())
	return first, second
}
