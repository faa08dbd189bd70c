package wire

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// The numbers of fields are on the wire between versions. They never change.

const (
	// stateBytesMax bounds the state of an entity in a reply, as translate.InspectBytesMax does
	// for its JSON text, which is longer.
	stateBytesMax = 64 << 20
	// BytesMax bounds a frame: a state and its root, or the dead letters of a partition.
	BytesMax = 128 << 20
)

// Append appends the encoding of a frame. A reply that is too large becomes an error with
// msg.CodePayloadTooLarge.
func Append(b []byte, f *Frame) []byte {
	if r := f.Request; r != nil && hasFactsWithoutField(r) {
		sent := *f // other receivers share the frame and its request
		sent.Request = encodeRequest(*r)
		f = &sent
	}

	begin := len(b)
	if f.Reply == nil {
		return codec.Append(b, (*frame)(f))
	}
	if f.Reply.State == nil || stateBytes(f.Reply.State) <= stateBytesMax {
		b = codec.Append(b, (*frame)(f))
		if len(b)-begin <= BytesMax {
			return b
		}
	}
	refused := *f
	refused.Reply = &msg.Reply{Invocation: f.Reply.Invocation, Err: msg.Errorf(msg.CodePayloadTooLarge,
		"the reply is too large to forward: read it in parts, or from the node that owns the partition")}
	return codec.Append(b[:begin], (*frame)(&refused))
}

// remoteBit in the operation of a request stands for Request.Remote. Release 0.10.0 sends and expects it there.
const remoteBit msg.Operation = 0x80

// newerBit has no meaning. Release 0.10.0 sets it in the operation of some requests, so that release 0.9.0 refuses them.
const newerBit msg.Operation = 0x40

var _ [newerBit - msg.OperationCount]struct{} // No operation may reach that bit.

// hasFactsWithoutField reports whether encodeRequest would change a request.
func hasFactsWithoutField(r *msg.Request) bool {
	return r.Remote || !r.Marks.IsZero() || r.OnConflict.IsConditional() || len(r.Starts) > 0
}

// encodeRequest returns a request whose operation and headers have the facts that the wire has no field for.
func encodeRequest(r msg.Request) *msg.Request {
	if r.Operation == msg.OperationAwait {
		r.Headers = make([]msg.Header, len(r.Starts))
		for n, start := range r.Starts {
			r.Headers[n] = msg.Header{Name: start.ID, Value: start.Key}
		}
	} else {
		r.Headers, r.OnConflict = msg.EncodeHeaders(r.Headers, r.Marks, r.OnConflict)
	}

	if r.Remote {
		r.Operation |= remoteBit
	}
	return &r
}

// decodeRequest is the inverse of encodeRequest.
func decodeRequest(r *msg.Request) {
	r.Remote = r.Operation&remoteBit != 0
	r.Operation &^= remoteBit | newerBit

	// The id of a run may look like the name of a mark.
	if r.Operation == msg.OperationAwait {
		for _, h := range r.Headers {
			r.Starts = append(r.Starts, msg.NamedStart{ID: h.Name, Key: h.Value})
		}
		r.Headers = nil
	}
	if len(r.Headers) > 0 {
		r.Headers, r.Marks, r.OnConflict = msg.DecodeHeaders(r.Headers, r.OnConflict)
	}
}

// Decode decodes a frame, which keeps no reference to b. Kind and Request.Operation may be
// unknown to this version.
func Decode(b []byte) (*Frame, error) {
	f := new(Frame)
	if err := codec.DecodeKnown("Frame", b, (*frame)(f)); err != nil {
		return nil, err
	}
	if f.Request != nil {
		decodeRequest(f.Request)
	}
	if f.Probe != nil && f.Probe.Search != nil {
		f.Probe.Search.Places = placesOf(f.Probe.Search)
	}
	return f, nil
}

type frame Frame

func (f *frame) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 8, &f.Kind)
	codec.Number(v, 2, 16, &f.Group)
	codec.Number(v, 3, 64, &f.Epoch)
	codec.Number(v, 4, 64, &f.Call)
	codec.Number(v, 5, 16, &f.Partition)
	codec.OptionalAs(v, 6, &f.Request, func(r *msg.Request) codec.Noun { return (*request)(r) })
	codec.OptionalAs(v, 7, &f.Reply, func(r *msg.Reply) codec.Noun { return (*reply)(r) })
	codec.Stored(v, 8, &f.Message, codec.Pointer(msg.AppendMessageField), (*msg.Decoder).Message)
	codec.Stored(v, 9, &f.Ack, msg.AppendMessageIDField, (*msg.Decoder).MessageID)
	codec.OptionalAs(v, 10, &f.Probe, func(p *msg.Probe) codec.Noun { return (*probe)(p) })
	codec.OptionalAs(v, 11, &f.Load, func(l *Load) codec.Noun { return (*load)(l) })
	v.Bytes(20, &f.Pools)
	v.Bytes(21, &f.Demand)
	codec.OptionalAs(v, 22, &f.Balance, func(b *Balance) codec.Noun { return (*balance)(b) })
	v.Bytes(1100, &f.Files)
	v.Time(1400, &f.Sent)
}

type load Load

func (l *load) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &l.Entities)
	codec.Number(v, 2, 64, &l.Activities)
	codec.Number(v, 3, 64, &l.Records)
	codec.Number(v, 4, 64, &l.Messages)
	// The number 5 is retired.
	codec.Number(v, 6, 64, &l.CPU)
	v.Time(7, &l.Moved)
	v.Text(8, &l.Reason)
}

type balance Balance

func (b *balance) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 32, &b.Processors)
	v.Time(2, &b.Placement.Made)
	v.Bytes(3, &b.Placement.Members)
	codec.Packed(v, 4, &b.Placement.Owners)
	codec.Packed(v, 5, &b.GivenUp)
}
