package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/server"
)

// inputBytesMax limits the input from a file or standard input. It is more than servers
// usually accept: their default limit is 8 MiB.
const inputBytesMax = 256 << 20

// input returns the JSON input of a command: an argument, @FILE, or - for standard input.
// Without an argument, it returns nil.
func (c *commands) input(arguments []string) ([]byte, error) {
	if len(arguments) == 0 {
		return nil, nil
	}
	text, err := c.text(arguments[0])
	if err != nil {
		return nil, err
	}
	if _, wrong := translate.Input("", text); wrong != nil {
		return nil, usagef("the input%s%s", strings.TrimPrefix(wrong.Message, "the body"), quoteHint(text))
	}
	return text, nil
}

// quoteHint returns advice for a string without quotes, which the shell may have removed.
func quoteHint(text []byte) string {
	if len(text) > 100 || bytes.ContainsAny(text, "\"'{}[]\n") {
		return ""
	}
	return fmt.Sprintf(`; quote a string twice for the shell: '"%s"'`, text)
}

// text returns an argument, the text of the file for @FILE, or standard input for -.
func (c *commands) text(argument string) (text []byte, err error) {
	source := "the input"
	switch name, isFile := strings.CutPrefix(argument, "@"); {
	case argument == "-":
		source = "standard input"
		text, err = io.ReadAll(io.LimitReader(c.process.Stdin, inputBytesMax+1))
	case isFile:
		text, err = textfile.ReadAtMost(name, inputBytesMax+1)
	default:
		text = []byte(argument)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", source, err)
	case len(text) > inputBytesMax:
		return nil, fmt.Errorf("read %s: it has more than %d bytes", source, inputBytesMax)
	}
	number := 0
	for line := range bytes.Lines(text) {
		if number++; !utf8.Valid(line) {
			return nil, usagef("line %d of the input is not valid UTF-8: save it as UTF-8", number)
		}
	}
	return text, nil
}

// print prints a line.
func (c *commands) print(line []byte) error {
	_, err := c.process.Stdout.Write(append(bytes.TrimRight(line, "\n"), '\n'))
	return err
}

// printValue prints a value as JSON.
func (c *commands) printValue(value any) error {
	line, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("write the result: %w", err)
	}
	return c.print(line)
}

// printBody prints the answer of a server. An answer that is not JSON is unchanged in a file
// or a pipe. With --json, it is in base64.
func (c *commands) printBody(reply client.Reply) error {
	switch isJSON := strings.HasPrefix(reply.ContentType, translate.ContentTypeJSON); {
	case !isJSON && c.json:
		return c.printValue(map[string]any{"content_type": reply.ContentType, "base64": reply.Body})
	case !isJSON && terminal.Is(c.process.Stdout):
		return c.print(reply.Body)
	case !isJSON:
		_, err := terminal.Raw(c.process.Stdout).Write(reply.Body)
		return err
	case c.json:
		var line bytes.Buffer
		if err := json.Compact(&line, reply.Body); err != nil {
			return fmt.Errorf("the server's answer is not JSON: %w", err)
		}
		return c.print(line.Bytes())
	}
	return c.print(bytes.ReplaceAll(reply.Body, []byte("\r"), nil)) // white space, which must not be escaped
}

// report writes an error to standard error, with a hint for the user.
func (c *commands) report(err error) {
	// Cobra does not parse the flags of unknown commands.
	if c.json || !c.parsed && slices.Contains(c.process.Arguments, "--json") {
		c.reportJSON(err)
		return
	}
	text := err.Error()
	if failed, ok := errors.AsType[*client.Error](err); ok {
		text = strings.Replace(text, failed.Error(), errorText(failed.Code, failed.Message), 1)
	}
	fmt.Fprintf(c.process.Stderr, "holdfast: %s\n", excerpt.Of(text))
	if hint := c.hint(err); hint != "" {
		fmt.Fprintf(c.process.Stderr, "hint: %s\n", excerpt.Of(hint))
	}
}

// errorText returns the code and the message of an error, unless one repeats the other.
func errorText(code, message string) string {
	switch {
	case message == "" || message == strings.ReplaceAll(code, "_", " "):
		return code
	case strings.Contains(": "+message+": ", ": "+code+": "): // a wrapped error
		return message
	}
	return code + ": " + message
}

func (c *commands) reportJSON(err error) {
	failure := msg.Error{Code: msg.CodeFailed, Message: excerpt.Of(err.Error())}
	var failed *client.Error
	switch {
	case errors.As(err, &failed):
		failure = msg.Error{Code: failed.Code, Message: failed.Message, Detail: failed.Detail, Advice: msg.Advice{Final: failed.Final}}
		if failed.RetryAfter > 0 {
			failure.Advice = msg.RetryIn(failed.RetryAfter)
		}
	case c.isInvalid(err):
		failure.Code = msg.CodeInvalidArgument
	}
	text, _ := answer.Encode(translate.Failure(&failure)) // never fails: SetDetail has checked the detail
	fmt.Fprintf(c.process.Stderr, "%s\n", text)
}

// coded returns an error of the client for the predicates of package msg.
func coded(e *client.Error) *msg.Error {
	return &msg.Error{Code: e.Code, Message: e.Message, Also: e.Also}
}

// isRefusedByHold reports whether a server with held data has refused a request. Other errors with that code leave the result unknown.
func isRefusedByHold(e *client.Error) bool {
	return e.Code == msg.CodeUnavailable && coded(e).Has(msg.CodeNotActivated)
}

// hint returns advice about an error, or an empty string.
func (c *commands) hint(err error) string {
	var failed *client.Error
	var advised *advisedError
	switch {
	case errors.Is(err, server.ErrInvalid):
		return ""
	case c.isInvalid(err):
		return "see " + c.command + " --help"
	case errors.As(err, &advised):
		return advised.advice
	case !errors.As(err, &failed):
		return hintOfServer(err)
	case failed.Final && msg.Class(failed.Class).InvitesRetry():
		return "this answer is stored: a retry with the same idempotency key gets it again"
	case isRefusedByHold(failed):
		return "the held server has changed nothing"
	case msg.IsMismatch(failed.Message):
		return "the run is not compatible with the deployed code: holdfast overview counts such runs by cause"
	case msg.IsParked(coded(failed)):
		return "holdfast parked lists the parked entities, and its --help describes their repair"
	case failed.Code == msg.CodeUnavailable && c.answered.Load() && errors.Is(err, context.DeadlineExceeded):
		return "use a longer --timeout"
	case failed.Code == msg.CodeUnavailable && c.answered.Load() && failed.Unknown:
		return "the result of the request is unknown; holdfast overview shows the state of the server"
	case failed.Code == msg.CodeUnavailable && c.answered.Load():
		return "try again later; holdfast overview shows the state of the server"
	case failed.Code == msg.CodeUnavailable && failed.Unknown && errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("is a server running at %s? If it is, use a longer --timeout", c.server)
	case failed.Code == msg.CodeUnavailable && failed.Unknown:
		return fmt.Sprintf("is a server running at %s? If it is, the result of the request is unknown; holdfast parked lists parked entities", c.server)
	case failed.Code == msg.CodeUnavailable:
		return fmt.Sprintf("is a server running at %s? Start one, or set --server or HOLDFAST_SERVER", c.server)
	case failed.Code == connect.CodeBrokerFailed:
		return "check the broker, and its URL in the server's --broker"
	case failed.Code == msg.CodeUnauthenticated:
		return "set HOLDFAST_TOKEN to a token of holdfast token add; for a private certificate authority, set --tls-ca"
	case strings.Contains(failed.Message, "HTTP request to an HTTPS server"):
		return "write the address of the server with https://"
	case failed.Code == msg.CodeResourceExhausted:
		return "the server has reached a limit: try again later"
	case errors.Is(err, context.DeadlineExceeded):
		return "use a longer --timeout"
	case failed.Code == msg.CodeQuarantined:
		return "the input has crashed the process too often: see the server's log"
	}
	return ""
}

// hintOfServer returns advice about errors of the command "serve".
func hintOfServer(err error) string {
	if errors.Is(err, server.ErrAddressInUse) {
		return "holdfast serve --listen 127.0.0.1:0 selects a free port"
	}
	return ""
}
