package answer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// Encode returns the JSON text of an answer. It does not escape <, > and &. It fails if
// a json.RawMessage in the answer is not valid.
//
// The most frequent answers have encoders of their own, because encoding/json takes 0.4
// to 3 µs more for each (BenchmarkEncode) and copies the state of an entity once more.
// TestOwnEncodersWriteTheTextOfEncodingJSON compares both.
func Encode(answer any) ([]byte, error) {
	switch a := answer.(type) {
	case *Submitted:
		return a.appendTo(nil), nil
	case *Entity:
		return a.appendTo(nil), nil
	case *Workflow:
		if a.Error == nil && a.Parked == nil && a.Promises == nil && a.TailCall == nil && a.Queued == nil && a.Attributes == nil && a.UnreceivedSignals == nil {
			return a.appendTo(nil), nil
		}
	}
	return encode(answer)
}

func encode(value any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, fmt.Errorf("encode the answer: %w", err)
	}
	return bytes.TrimSuffix(text.Bytes(), []byte("\n")), nil
}

func (s *Submitted) appendTo(b []byte) []byte {
	b = AppendString(append(b, `{"invocation_id":`...), s.InvocationID)
	if s.Ended {
		b = append(b, `,"ended":true`...)
	}
	return append(b, '}')
}

func (e *Entity) appendTo(b []byte) []byte {
	b = slices.Grow(b, len(e.State)+len(e.Kind)+len(e.Key)+100) // enough for keys without escapes
	b = AppendString(append(b, `{"kind":`...), e.Kind)
	b = AppendString(append(b, `,"key":`...), e.Key)
	b = strconv.AppendUint(append(b, `,"version":`...), e.Version, 10)
	b = appendValue(b, `,"state":`, e.State)
	if e.Unreadable != "" {
		b = AppendString(append(b, `,"unreadable":`...), e.Unreadable)
	}
	return append(b, '}')
}

// appendTo omits Attributes, Error, Parked, Queued, Promises, TailCall and UnreceivedSignals: Encode uses it for runs without them.
func (w *Workflow) appendTo(b []byte) []byte {
	b = slices.Grow(b, len(w.ID)+len(w.Name)+len(w.Progress)+len(w.Result)+200) // enough for the usual members
	b = AppendString(append(b, `{"id":`...), w.ID)
	b = AppendString(append(b, `,"name":`...), w.Name)
	b = AppendString(append(b, `,"status":`...), w.Status)
	if w.Run > 0 {
		b = strconv.AppendUint(append(b, `,"run":`...), w.Run, 10)
	}
	if w.RunCount > 0 {
		b = strconv.AppendUint(append(b, `,"run_count":`...), w.RunCount, 10)
	}
	if w.CodeVersion != "" {
		b = AppendString(append(b, `,"code_version":`...), w.CodeVersion)
	}
	if w.Edition != 0 {
		b = strconv.AppendInt(append(b, `,"edition":`...), int64(w.Edition), 10)
	}
	b = appendTime(b, `,"started_at":"`, w.StartedAt)
	b = appendTime(b, `,"starts_at":"`, w.StartsAt)
	b = appendTime(b, `,"ended_at":"`, w.EndedAt)
	b = appendTrue(b, `,"tombstone":true`, w.Tombstone)
	b = appendTrue(b, `,"paused":true`, w.Paused)
	b = appendTrue(b, `,"cancelling":true`, w.Cancelling)
	b = appendValue(b, `,"progress":`, w.Progress)
	b = appendValue(b, `,"result":`, w.Result)
	if w.InvocationID != "" {
		b = AppendString(append(b, `,"invocation_id":`...), w.InvocationID)
	}
	return append(b, '}')
}

// appendValue appends a member unless its value is empty.
func appendValue(b []byte, name string, value json.RawMessage) []byte {
	if len(value) == 0 {
		return b
	}
	return append(append(b, name...), value...)
}

func appendTime(b []byte, name string, t time.Time) []byte {
	if t.IsZero() {
		return b
	}
	return append(t.AppendFormat(append(b, name...), time.RFC3339Nano), '"')
}

func appendTrue(b []byte, member string, is bool) []byte {
	if !is {
		return b
	}
	return append(b, member...)
}

// AppendString appends s as a JSON string.
func AppendString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			text, _ := encode(s) // strings always encode
			return append(b, text...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}
