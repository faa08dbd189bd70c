// Package textfile reads text as editors and shells save it. It is the only reader of standard
// input and of the files that people write.
//
// Invariants:
//
//  1. UTF-8, and UTF-16 with a byte order mark, give the same UTF-8.
//  2. CRLF and CR become LF.
//  3. A byte order mark at the start of a line is dropped. Concatenated files have several.
//  4. A NUL is an error. UTF-16 without a mark, UTF-32 and binary files have one.
//  5. U+FFFD in UTF-16 is an error, because the decoder puts it in the place of damage.
//  6. Once three bytes have arrived, each line is available as soon as its LF has.
//
// Bytes that are not UTF-8 pass unchanged, because a comment may have them. The parser of a
// format refuses them where they would change a value.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const mark = "\ufeff"

var (
	errNUL     = errors.New("the text has a NUL: save it as UTF-8, and not as UTF-32 or as UTF-16 without a mark")
	errDamaged = errors.New("the text is damaged UTF-16, or has U+FFFD: save it as UTF-8")

	// lineEnds also drops the marks of joined files, behind which package pem would skip a certificate.
	lineEnds = strings.NewReplacer("\r\n"+mark, "\n", "\r"+mark, "\n", "\n"+mark, "\n", "\r\n", "\n", "\r", "\n")

	// orders has the byte orders of UTF-16 by their marks.
	orders = map[string]unicode.Endianness{"\xfe\xff": unicode.BigEndian, "\xff\xfe": unicode.LittleEndian}
)

// Read returns the text of a file.
func Read(name string) ([]byte, error) { return ReadAtMost(name, -1) }

// ReadAtMost returns the first bytes of the text of a file, or all if limit is negative.
func ReadAtMost(name string, limit int64) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	from := NewReader(file)
	if limit >= 0 {
		from = io.LimitReader(from, limit)
	}
	text, err := io.ReadAll(from)
	if errors.Is(err, errNUL) || errors.Is(err, errDamaged) {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return text, err
}

// Append writes text to the end of a file in the encoding of that file, which must be open for
// reading and appending.
func Append(file *os.File, text string) error {
	head := make([]byte, 2)
	_, err := file.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if order, isWide := orders[string(head)]; isWide {
		if text, err = unicode.UTF16(order, unicode.IgnoreBOM).NewEncoder().String(text); err != nil {
			return err
		}
	}
	_, err = file.WriteString(text)
	return err
}

// Body returns the JSON body of a request without a byte order mark. It refuses UTF-16, as
// RFC 8259, 8.1 does.
func Body(body []byte) ([]byte, error) {
	// No JSON in UTF-8 begins with one of these bytes.
	if len(body) >= 2 && (body[0] >= 0xfe || body[0] == 0 || body[1] == 0) {
		return nil, errors.New("the body is in UTF-16 or binary, want JSON in UTF-8")
	}
	return bytes.TrimPrefix(body, []byte(mark)), nil
}

// NewReader returns a reader of the text in a stream. It reads nothing before its first Read.
// Do not use it for a terminal: it waits for three bytes, and the answer "y" has two.
func NewReader(from io.Reader) io.Reader {
	raw := bufio.NewReader(from)
	return &reader{raw: raw, from: bufio.NewReader(transform.NewReader(raw, unicode.BOMOverride(transform.Nop))), last: "\n"}
}

// reader applies lineEnds to one line at a time, or to a piece of a long one.
type reader struct {
	raw    *bufio.Reader // nil once isWide is known
	isWide bool

	from  *bufio.Reader
	last  string // the byte before the next piece, with which a match may begin
	ready string
	err   error // follows ready
}

// Read implements io.Reader.
func (r *reader) Read(to []byte) (int, error) {
	for r.ready == "" && r.err == nil {
		r.err = r.fill()
	}
	if r.ready == "" {
		return 0, r.err
	}
	n := copy(to, r.ready)
	r.ready = r.ready[n:]
	return n, nil
}

func (r *reader) fill() error {
	if r.raw != nil {
		head, err := r.raw.Peek(2)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		_, r.isWide = orders[string(head)]
		r.raw = nil
	}

	piece, err := r.from.ReadSlice('\n')
	if bytes.IndexByte(piece, 0) >= 0 {
		return errNUL
	}
	if r.isWide && bytes.Contains(piece, []byte("\ufffd")) {
		return errDamaged
	}

	text := r.last + string(piece)
	r.ready, r.last = lineEnds.Replace(text)[1:], text[len(text)-1:]
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil
	}
	return err
}
