package translate

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// idempotencyKeyBytesMax limits an idempotency key.
const idempotencyKeyBytesMax = 255

// Input returns the payload of a request with a body.
//
// A body without a content type is JSON. A body with the type of plain text or of a form
// is JSON too, because HTTP clients choose these types by default. Input checks JSON, so
// that no invalid input is stored, and removes a byte order mark and outer white space.
// Bodies of other types are unchanged; the codec of the handler checks them.
func Input(contentType string, body []byte) (msg.Payload, *msg.Error) {
	if !ingress.IsJSON(contentType) {
		return msg.Payload{ContentType: contentType, Body: body}, nil
	}
	body, err := textfile.Body(body)
	if err != nil {
		return msg.Payload{}, msg.Invalid("%v", err)
	}
	value := bytes.TrimSpace(body)
	if len(value) == 0 {
		return msg.Payload{}, nil
	}
	if plain.IsDeeper(value, plain.InputLevelsMax) {
		return msg.Payload{}, msg.Invalid("the body is nested too deeply: want JSON of at most %d levels", plain.InputLevelsMax)
	}
	if !plain.Valid(value) {
		return msg.Payload{}, malformed(body)
	}
	if !utf8.Valid(value) {
		return msg.Payload{}, msg.Invalid("the body is not valid UTF-8 at offset %d", invalidOffset(body))
	}
	return msg.Payload{Body: value}, nil
}

func malformed(body []byte) *msg.Error {
	var raw json.RawMessage
	err := json.Unmarshal(body, &raw)
	offset := int64(len(body))
	var syntax *json.SyntaxError
	if errors.As(err, &syntax) {
		offset = syntax.Offset
	}
	// Go 1.26 stops after the first byte of a character, and Go 1.27 after its last one.
	start := max(offset-1, 0)
	for start > 0 && !utf8.RuneStart(body[start]) {
		start--
	}
	isCut := errors.Is(json.NewDecoder(bytes.NewReader(body)).Decode(&raw), io.ErrUnexpectedEOF)
	if c, size := utf8.DecodeRune(body[start:]); size > 1 && !isCut {
		return msg.Invalid("the body is not valid JSON at offset %d: unexpected %#U; quotes and spaces must be ASCII", start+1, c)
	}
	return msg.Invalid("the body is not valid JSON at offset %d: %v", offset, err)
}

func invalidOffset(body []byte) int {
	for i := 0; i < len(body); {
		r, size := utf8.DecodeRune(body[i:])
		if r == utf8.RuneError && size == 1 {
			return i
		}
		i += size
	}
	return len(body)
}

// checkIdempotencyKey returns an error if a key would not be the same in an HTTP header
// and in process: it has at most 255 characters of printable ASCII and no outer spaces.
func checkIdempotencyKey(key string) *msg.Error {
	if len(key) > idempotencyKeyBytesMax {
		return msg.Invalid("the idempotency key has %d bytes, want at most %d", len(key), idempotencyKeyBytesMax)
	}
	for i := range len(key) {
		if key[i] < ' ' || key[i] > '~' {
			return msg.Invalid("the idempotency key has byte %#02x at offset %d, want printable ASCII", key[i], i)
		}
	}
	if strings.TrimSpace(key) != key {
		return msg.Invalid("the idempotency key %q begins or ends with a space", key)
	}
	return nil
}

// headersOf returns the headers of a request, sorted by name. To be the same over HTTP and
// in process, a name is a token and becomes lower case, and a value is one line without
// outer spaces.
func headersOf(header map[string]string) ([]msg.Header, *msg.Error) {
	if len(header) == 0 {
		return nil, nil
	}
	headers := make([]msg.Header, 0, len(header))
	for name, value := range header {
		if !isToken(name) {
			return nil, msg.Invalid("invalid header name %q: use letters, digits and !#$%%&'*+-.^_`|~", name)
		}
		if err := CheckHeaderValue(name, value); err != nil {
			return nil, err
		}
		headers = append(headers, msg.Header{Name: strings.ToLower(name), Value: value})
	}
	slices.SortFunc(headers, func(a, b msg.Header) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Value, b.Value))
	})
	return headers, nil
}

// CheckHeaderValue returns an error unless the value of a header is one line without outer spaces.
func CheckHeaderValue(name, value string) *msg.Error {
	if !isLine(value) {
		return msg.Invalid("the value of header %q has control characters or outer spaces", name)
	}
	return nil
}

func isToken(name string) bool {
	for i := range len(name) {
		c := name[i]
		letterOrDigit := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		if !letterOrDigit && strings.IndexByte("!#$%&'*+-.^_`|~", c) < 0 {
			return false
		}
	}
	return name != ""
}

func isLine(value string) bool {
	for i := range len(value) {
		if value[i] < ' ' && value[i] != '\t' || value[i] == 0x7f {
			return false
		}
	}
	return strings.Trim(value, " \t") == value
}

// SetCaller adds the name of a caller to a request, unless it is empty.
func SetCaller(r *msg.Request, name string) {
	if name != "" {
		r.Marks.SetCaller(name)
	}
}
