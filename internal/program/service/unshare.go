package service

import (
	"reflect"

	"github.com/holdfast-io/holdfast/internal/program/service/form"
)

// unshare replaces a state from Initial or Migrate with a decoded copy. They may return maps, slices and pointers of
// their package, through which a handler would change other entities, even in a turn that is undone.
func (c *stateCodec) unshare(state any) {
	v := reflect.ValueOf(state).Elem()
	if !form.MayShare(v) {
		return
	}
	root := reflect.New(c.state).Elem()
	root.Set(v)
	for _, f := range c.plan.Fields { // a Map or List may be large, and its turn copies it anyway
		root.Field(f.Index).SetZero()
	}
	decoded := reflect.New(c.state).Elem()
	if !c.recode(root.Addr().Interface(), decoded.Addr().Interface()) {
		return // the handler may mend the state; otherwise its update fails with the reason
	}
	form.Restore(decoded, root)
	for _, f := range c.plan.Fields {
		decoded.Field(f.Index).Set(v.Field(f.Index))
	}
	v.Set(decoded)
}

// recode decodes the encoding of one state into another, and reports whether it could.
func (c *stateCodec) recode(from, to any) (ok bool) {
	defer func() { _ = recover() }() // in a marshaler that expects no such state
	root, err := c.encode(from)
	if err == nil {
		_, err = c.decode(root.Body, to)
	}
	return err == nil
}
