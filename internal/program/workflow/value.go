package workflow

// keyValue is a key of a context with its value.
type keyValue struct {
	key, value any
	outer      *keyValue
}

// Value returns the value of WithValue, or nil.
func (x *Context) Value(key any) any {
	for v := x.values; v != nil; v = v.outer {
		if v.key == key {
			return v.value
		}
	}
	return nil
}

// WithValue returns a context that also has a value.
func (x *Context) WithValue(key, v any) *Context {
	with := *x
	with.values = &keyValue{key, v, x.values}
	return &with
}
