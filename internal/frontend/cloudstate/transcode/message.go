package transcode

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"unicode/utf8"

	"google.golang.org/genproto/googleapis/api/httpbody"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/holdfast-io/holdfast/internal/base/textfile"
)

// Content types.
const (
	TypeJSON   = "application/json"
	TypeEvents = "text/event-stream"
)

// Bounds of the inputs in one body. Each input gets a copy of the path's variables and the query.
const (
	inputsMax      = 100_000
	inputsBytesMax = 64 << 20
	objectsMax     = 250_000 // in one input; they take about 50 MB when decoded
)

// Inputs returns the encoded inputs in a request of this route. There is exactly one, unless the
// method streams its input: then the body is a sequence of JSON values.
func (r *Route) Inputs(request *http.Request, body []byte) (inputs [][]byte, err error) {
	if !r.hasBody {
		input, err := r.input(request, nil)
		return [][]byte{input}, err
	}
	if contentType, _, _ := mime.ParseMediaType(request.Header.Get("Content-Type")); contentType != TypeJSON {
		return nil, fmt.Errorf("the content type is %q, want %s", contentType, TypeJSON)
	}
	if body, err = textfile.Body(body); err != nil {
		return nil, err
	}
	for decoder, size := json.NewDecoder(bytes.NewReader(body)), 0; ; {
		var value json.RawMessage
		switch err := decoder.Decode(&value); {
		case errors.Is(err, io.EOF) && (len(inputs) == 1 || r.Method.StreamsIn):
			return inputs, nil
		case errors.Is(err, io.EOF):
			return nil, errors.New("the body has no JSON value, want one")
		case err != nil:
			return nil, fmt.Errorf("the body is not JSON: %w", err)
		case len(inputs) == 1 && !r.Method.StreamsIn:
			return nil, errors.New("the body has several JSON values, want one")
		case objectsIn(value) > objectsMax:
			return nil, fmt.Errorf("an input has more than %d objects: use gRPC", objectsMax)
		case len(inputs) == inputsMax || size > inputsBytesMax:
			return nil, fmt.Errorf("the body has more than %d inputs or %d bytes of them: send several requests", inputsMax, inputsBytesMax)
		}
		input, err := r.input(request, value)
		if err != nil {
			return nil, err
		}
		inputs, size = append(inputs, input), size+max(len(input), len(request.URL.Path)+len(request.URL.RawQuery))
	}
}

// objectsIn counts the objects in valid JSON.
func objectsIn(text []byte) (count int) {
	for i, quoted := 0, false; i < len(text); i++ {
		switch {
		case text[i] == '\\':
			i++
		case text[i] == '"':
			quoted = !quoted
		case text[i] == '{' && !quoted:
			count++
		}
	}
	return count
}

func (r *Route) input(request *http.Request, body json.RawMessage) (_ []byte, err error) {
	m := dynamicpb.NewMessage(r.Method.Descriptor.Input())
	if r.body != nil {
		err = r.setField(m, r.body, body)
	} else if r.hasBody {
		err = r.decode(body, m)
	}
	if err != nil {
		return nil, fmt.Errorf("the body does not fit %s: %w", m.Descriptor().FullName(), err)
	}
	if err := r.setQuery(m, request.URL.RawQuery); err != nil {
		return nil, err
	}
	for i, escaped := range r.pattern.FindStringSubmatch(request.URL.EscapedPath())[1:] {
		text, err := url.PathUnescape(escaped)
		if err = cmp.Or(err, r.setParameter(m, r.variables[i], text)); err != nil {
			return nil, fmt.Errorf("%s in the path: %w", r.variables[i], err)
		}
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

func (r *Route) decode(text []byte, m proto.Message) error {
	return protojson.UnmarshalOptions{Resolver: r.types, AllowPartial: true}.Unmarshal(text, m)
}

func (r *Route) setQuery(m protoreflect.Message, raw string) error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return fmt.Errorf("the query: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if err := r.setParameter(m, name, query[name]...); err != nil {
			return fmt.Errorf("%s in the query: %w", name, err)
		}
	}
	return nil
}

// setParameter sets a field to texts of the path or the query.
func (r *Route) setParameter(m protoreflect.Message, name string, texts ...string) error {
	m, f, err := leafOf(m, name)
	if err != nil {
		return err
	}
	var values []any
	for _, text := range texts {
		if !utf8.ValidString(text) {
			return fmt.Errorf("%q is not UTF-8", text)
		}
		values = append(values, valueOf(f, text))
	}
	switch {
	case f.IsList():
		return r.setField(m, f, values)
	case len(values) > 1:
		return fmt.Errorf("got %d values, want one", len(values))
	}
	return r.setField(m, f, values[0])
}

// valueOf returns a text as a value for JSON. All other scalars may be strings there.
func valueOf(f protoreflect.FieldDescriptor, text string) any {
	if b, err := strconv.ParseBool(text); err == nil && (f.Kind() == protoreflect.BoolKind || f.Message() != nil && f.Message().FullName() == "google.protobuf.BoolValue") {
		return b
	}
	if n, err := strconv.Atoi(text); err == nil && f.Kind() == protoreflect.EnumKind {
		return n
	}
	return text
}

// setField replaces a field with a value for JSON.
func (r *Route) setField(m protoreflect.Message, f protoreflect.FieldDescriptor, value any) error {
	alone := m.New()
	text, err := json.Marshal(map[string]any{f.JSONName(): value})
	if err == nil {
		err = r.decode(text, alone.Interface())
	}
	if m.Clear(f); alone.Has(f) {
		m.Set(f, alone.Get(f))
	}
	return err
}

// HasRawOutput reports whether the method returns google.api.HttpBody, which is not JSON.
func (r *Route) HasRawOutput() bool {
	return r.response == nil && r.Method.Descriptor.Output().FullName() == "google.api.HttpBody"
}

// Output returns the body for an encoded output.
func (r *Route) Output(output []byte) (contentType string, body []byte, err error) {
	if r.HasRawOutput() {
		var raw httpbody.HttpBody
		err = proto.Unmarshal(output, &raw)
		return cmp.Or(raw.ContentType, "application/octet-stream"), raw.Data, err
	}
	m := dynamicpb.NewMessage(r.Method.Descriptor.Output())
	if err := proto.Unmarshal(output, m); err != nil {
		return "", nil, err
	}
	if f := r.response; f != nil && !m.Has(f) {
		m.Set(f, m.NewField(f))
	}
	if body, err = (protojson.MarshalOptions{EmitDefaultValues: true, Resolver: r.types}).Marshal(m); err != nil {
		return "", nil, err
	}
	if r.response != nil {
		var fields map[string]json.RawMessage
		err = json.Unmarshal(body, &fields)
		body = fields[r.response.JSONName()]
	}
	var compact bytes.Buffer // protojson adds random spaces
	err = cmp.Or(err, json.Compact(&compact, body))
	return TypeJSON, compact.Bytes(), err
}
