package gateway

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
)

// Content types, which may end in +proto.
const (
	typeGRPC    = "application/grpc"
	typeWeb     = "application/grpc-web"
	typeWebText = "application/grpc-web-text"
)

// A frame begins with a byte of flags and four bytes of length.
const (
	headBytes    = 5
	flagTrailers = 0x80
)

// stream is a call of gRPC or grpc-web.
type stream struct {
	w           http.ResponseWriter
	body        io.Reader
	contentType string
	encoding    string
	pushes      bool // each message leaves at once
	replied     bool
}

func (g *Gateway) serveGRPC(w http.ResponseWriter, r *http.Request, to target) {
	contentType, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	s := &stream{w: w, body: r.Body, contentType: strings.TrimSuffix(contentType, "+proto"), encoding: r.Header.Get("Grpc-Encoding")}
	if s.contentType != typeGRPC && s.contentType != typeWeb && s.contentType != typeWebText {
		writeText(w, http.StatusUnsupportedMediaType, fmt.Sprintf("the content type is %s, want gRPC or grpc-web with protobuf", contentType))
		return
	}
	w.Header().Set("Content-Type", contentType)
	w.Header()["Content-Length"] = nil // clients of gRPC expect none
	ctx := r.Context()
	if timeout, ok := timeoutOf(r.Header.Get("Grpc-Timeout")); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	err := s.open(r)
	if err == nil {
		err = g.dispatch(ctx, s, r, to.service, to.method)
	}
	s.finish(statusOf(err))
}

var timeUnits = map[byte]time.Duration{'H': time.Hour, 'M': time.Minute, 'S': time.Second, 'm': time.Millisecond, 'u': time.Microsecond, 'n': time.Nanosecond}

func timeoutOf(header string) (time.Duration, bool) {
	if header == "" {
		return 0, false
	}
	n, err := strconv.ParseUint(header[:len(header)-1], 10, 32)
	unit := timeUnits[header[len(header)-1]]
	return time.Duration(n) * unit, err == nil && unit > 0 && time.Duration(n) < math.MaxInt64/unit
}

func (g *Gateway) dispatch(ctx context.Context, s *stream, r *http.Request, service, name string) error {
	if service == healthService && (name == "Check" || name == "Watch") {
		return g.serveHealth(ctx, s, name == "Watch")
	}
	services, err := g.services(ctx)
	if err != nil {
		return err
	}
	if (service == reflectionV1 || service == reflectionV1Alpha) && name == "ServerReflectionInfo" {
		defer context.AfterFunc(g.open, func() { _ = r.Body.Close() })() // ends the wait for a question
		return g.endOfStream(services.serveReflection(s, service))
	}
	c := &proxy.Call{Method: services.Method(service, name), Headers: r.Header, Send: s.reply}
	switch {
	case c.Method == nil:
		return status.Errorf(codes.Unimplemented, "the user function has no method %s", r.URL.Path)
	case c.Method.StreamsIn:
		c.Receive = s.receive
	default:
		if c.Input, err = s.receiveOne(); err != nil {
			return err
		}
	}
	if c.Method.StreamsIn || c.Method.StreamsOut {
		s.keepOpen()
	}
	return g.call(ctx, c)
}

// open reads the body unless the protocol allows reading during the response.
func (s *stream) open(r *http.Request) error {
	if s.contentType != typeGRPC || r.ProtoMajor < 2 {
		body, err := web.ReadBody(s.w, r, int64(base64.StdEncoding.EncodedLen(headBytes+messageBytesMax)))
		if err == nil && s.contentType == typeWebText {
			body, err = decodeText(body)
		}
		if s.body = bytes.NewReader(body); err != nil {
			return err
		}
	}
	return decodeBinary(r.Header)
}

// decodeText decodes base64 that may have padding after each frame.
func decodeText(text []byte) (body []byte, err error) {
	for part := range bytes.SplitSeq(text, []byte("=")) {
		if body, err = base64.RawStdEncoding.AppendDecode(body, part); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "the body: %v", err)
		}
	}
	return body, nil
}

// keepOpen prepares for a call of any duration.
func (s *stream) keepOpen() {
	s.pushes = true
	_ = http.NewResponseController(s.w).SetReadDeadline(time.Time{}) // fails if the client has left
}

// receive returns the next message, or io.EOF.
func (s *stream) receive() ([]byte, error) {
	var head [headBytes]byte
	if _, err := io.ReadFull(s.body, head[:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(head[1:]))
	if size > messageBytesMax {
		return nil, errTooLarge
	}
	message, err := io.ReadAll(io.LimitReader(s.body, size)) // a length alone costs no memory
	switch {
	case err != nil:
		return nil, err
	case int64(len(message)) < size:
		return nil, status.Errorf(codes.InvalidArgument, "the request ends after %d of %d bytes", len(message), size)
	case head[0] != 0:
		return s.decompress(message)
	}
	return message, nil
}

var errTooLarge = status.Errorf(codes.ResourceExhausted, "the request has more than %d bytes", messageBytesMax)

func (s *stream) decompress(message []byte) ([]byte, error) {
	if s.encoding != "gzip" {
		return nil, status.Errorf(codes.Unimplemented, "the request is compressed with %q, want gzip", s.encoding)
	}
	r, err := gzip.NewReader(bytes.NewReader(message))
	if err == nil {
		message, err = io.ReadAll(io.LimitReader(r, messageBytesMax+1))
	}
	switch {
	case err != nil:
		return nil, status.Errorf(codes.InvalidArgument, "decompress the request: %v", err)
	case len(message) > messageBytesMax:
		return nil, errTooLarge
	}
	return message, nil
}

// receiveOne returns the request of a method that does not stream its input.
func (s *stream) receiveOne() ([]byte, error) {
	message, err := s.receive()
	if err == nil {
		if _, err = s.receive(); errors.Is(err, io.EOF) {
			return message, nil
		}
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = status.Error(codes.InvalidArgument, "the method takes exactly one request")
	}
	return nil, err
}

func (s *stream) reply(m *cloudstate.Message) error {
	if !s.replied {
		h := http.Header{}
		addMetadata(h, m.Metadata)
		if size := headerBytes(h); size > headerBytesMax && s.contentType == typeGRPC {
			return status.Errorf(codes.Internal, "the command has run, but its reply has too much metadata: %d bytes, want at most %d", size, headerBytesMax)
		}
		maps.Copy(s.w.Header(), h)
	}
	return s.send(0, m.Payload.Value)
}

func (s *stream) send(flags byte, message []byte) error {
	s.replied = true
	frame := append(make([]byte, 0, headBytes+len(message)), flags)
	frame = append(binary.BigEndian.AppendUint32(frame, uint32(len(message))), message...)
	if s.contentType == typeWebText {
		frame = base64.StdEncoding.AppendEncode(nil, frame)
	}
	if s.pushes {
		return push(s.w, frame)
	}
	return web.Write(s.w, frame)
}

// headerBytesMax bounds a failure, and metadata. Many clients take 8 KiB of headers, and some
// answer more by closing the connection with all of its calls.
const headerBytesMax = 7000

// encodeFailure returns the header for a description, or for its beginning.
func encodeFailure(description string) string {
	var header strings.Builder
	for _, c := range description {
		if header.Len() >= headerBytesMax {
			return header.String() + "..."
		}
		header.WriteString(strings.ReplaceAll(url.QueryEscape(string(c)), "+", "%20"))
	}
	return header.String()
}

// finish sends the status of the call.
func (s *stream) finish(end *status.Status) {
	code, text := strconv.Itoa(int(end.Code())), encodeFailure(end.Message())
	if s.contentType != typeGRPC {
		_ = s.send(flagTrailers, fmt.Appendf(nil, "grpc-status:%s\r\ngrpc-message:%s\r\n", code, text)) // the client may have left
		return
	}
	prefix := "" // without a message, the headers are the trailers
	if s.replied {
		prefix = http.TrailerPrefix
	}
	if s.w.Header().Set(prefix+"Grpc-Status", code); text != "" {
		s.w.Header().Set(prefix+"Grpc-Message", text)
	}
}
