package loss

import "reflect"

// UnknownFields wraps the Error of a value that loses nothing but unknown fields of protobuf messages. Its text has
// all declared fields.
type UnknownFields struct {
	Type reflect.Type // of the whole value
	Err  error
}

// Error implements error.
func (e *UnknownFields) Error() string { return e.Err.Error() }

// Unwrap returns the Error.
func (e *UnknownFields) Unwrap() error { return e.Err }

// markUnknown wraps the error of a walk in UnknownFields if the value has no other loss.
func (p *Plan) markUnknown(err error, w walker, pointer any, text []byte) error {
	w.dropsUnknown = true
	if p.find(w, pointer, text) != nil {
		return err
	}
	return &UnknownFields{Type: p.of, Err: err}
}

// holdsUnknown reports whether a field has the unknown fields of a message, which is a struct or is embedded in it.
func (f *field) holdsUnknown(outer reflect.Type) bool {
	owner := f.ownerIn(outer)
	return owner.Field(f.Index[len(f.Index)-1]).Name == "unknownFields" && isProtobuf(owner)
}
