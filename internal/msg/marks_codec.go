package msg

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file has the bytes of the facts that have no field number. Logs, the wire and the hashes of steps have each mark
// as a header whose name begins with a colon. No name and no text here may change. A new fact gets a field number.

// The names that the table below lacks, or that have a rule of their own.
const (
	headerCaller     = ":caller"
	headerRun        = ":run"
	headerOnConflict = ":on-conflict" // the name of a conditional policy, which is stored as ConflictReject
	headerClaim      = ":claim"
	headerOnce       = ":once"
	headerFields     = ":fields"
)

// markCodec turns one of the rare marks into the value of its header, and back. An absent mark has the empty value.
type markCodec struct {
	name   string
	encode func(*RareMarks) string
	decode func(*RareMarks, string) // the system has written the text, so it has no errors
}

var markCodecs = [...]markCodec{
	textMark(":reason", func(r *RareMarks) *string { return &r.Call.Reason }),
	{":request", encodeRequest, decodeRequest},
	{":parent", encodeParent, decodeParent},
	flagMark(":waits", func(r *RareMarks) *bool { return &r.Call.StillWaits }),
	flagMark(":retired", func(r *RareMarks) *bool { return &r.Call.LacksKind }),

	timeMark(":renewed-at", func(r *RareMarks) *Time { return &r.Start.OldAfter }),
	timeMark(":old-before", func(r *RareMarks) *Time { return &r.Start.OldBefore }),
	{":delay", encodeDelay, decodeDelay},
	flagMark(":own-run", func(r *RareMarks) *bool { return &r.Start.OwnRun }),
	flagMark(":no-wait", func(r *RareMarks) *bool { return &r.Start.NoWait }),

	textMark(":renewal", func(r *RareMarks) *string { return &r.Restart.Renewal }),
	timeMark(":undone", func(r *RareMarks) *Time { return &r.Restart.Undone }),
	{":replaced", encodeReplaced, decodeReplaced},
	flagMark(":superseded", func(r *RareMarks) *bool { return &r.Restart.Superseded }),
	flagMark(":repeat", func(r *RareMarks) *bool { return &r.Restart.Repeat }),

	textMark(":burst", func(r *RareMarks) *string { return &r.Queue.Place }),
	textMark(":permits", func(r *RareMarks) *string { return &r.Queue.Permits }),

	textMark(":start", func(r *RareMarks) *string { return &r.Remote.StartKey }),
	flagMark(":remote-message", func(r *RareMarks) *bool { return &r.Remote.Submitted }),
	flagMark(":restart", func(r *RareMarks) *bool { return &r.Remote.Restarted }),
	flagMark(":kept", func(r *RareMarks) *bool { return &r.Remote.Kept }),
	flagMark(":follows", func(r *RareMarks) *bool { return &r.Remote.Follows }),

	textMark(":failure", func(r *RareMarks) *string { return &r.Letter.Failure }),
	{headerClaim, encodeClaim, decodeClaim},
	flagMark(headerOnce, func(r *RareMarks) *bool { return &r.Letter.AtMostOnce }),
	textMark(headerFields, func(r *RareMarks) *string { return &r.Letter.InputFields }),
}

func textMark(name string, field func(*RareMarks) *string) markCodec {
	return markCodec{name, func(r *RareMarks) string { return *field(r) }, func(r *RareMarks, text string) { *field(r) = text }}
}

func flagMark(name string, field func(*RareMarks) *bool) markCodec {
	encode := func(r *RareMarks) string {
		if !*field(r) {
			return ""
		}
		return "true"
	}
	return markCodec{name, encode, func(r *RareMarks, _ string) { *field(r) = true }}
}

func timeMark(name string, field func(*RareMarks) *Time) markCodec {
	encode := func(r *RareMarks) string {
		if *field(r) == 0 {
			return ""
		}
		return strconv.FormatInt(int64(*field(r)), 10)
	}
	return markCodec{name, encode, func(r *RareMarks, text string) { *field(r) = Time(numberIn(text)) }}
}

func numberIn(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

func encodeRequest(r *RareMarks) string {
	if r.Call.Request.IsZero() {
		return ""
	}
	return r.Call.Request.String()
}

func decodeRequest(r *RareMarks, text string) { r.Call.Request, _ = ParseInvocationID(text) }

func encodeParent(r *RareMarks) string {
	if !r.Call.HasParent {
		return ""
	}
	return r.Call.Parent.String()
}

func decodeParent(r *RareMarks, text string) {
	r.Call.Parent = ParseRef(text)
	r.Call.HasParent = true
}

func encodeDelay(r *RareMarks) string {
	if !r.Start.HasDelay {
		return ""
	}
	return r.Start.Delay.String()
}

func decodeDelay(r *RareMarks, text string) {
	delay, err := time.ParseDuration(text)
	r.Start.Delay = delay
	r.Start.HasDelay = err == nil
}

func encodeReplaced(r *RareMarks) string {
	if r.Restart.Replaced == (UndoneChildren{}) {
		return ""
	}
	return fmt.Sprintf("%d %x", r.Restart.Replaced.At, r.Restart.Replaced.Hashes)
}

func decodeReplaced(r *RareMarks, text string) {
	at, digits, _ := strings.Cut(text, " ")
	hashes, _ := hex.DecodeString(digits)
	r.Restart.Replaced = UndoneChildren{Hashes: string(hashes), At: Time(numberIn(at))}
}

func encodeClaim(r *RareMarks) string {
	c := r.Letter.Claim
	if c == (Claim{}) {
		return ""
	}
	return fmt.Sprintf("%s/%d/%s", c.Queue, c.Priority, c.Key)
}

func decodeClaim(r *RareMarks, text string) {
	queue, rest, _ := strings.Cut(text, "/")
	priority, key, _ := strings.Cut(rest, "/")
	r.Letter.Claim = Claim{Queue: queue, Key: key, Priority: numberIn(priority)}
}

// codecOf returns the codec of the rare mark with a name, or nil.
func codecOf(name string) *markCodec {
	for n := range markCodecs {
		if markCodecs[n].name == name {
			return &markCodecs[n]
		}
	}
	return nil
}

func isMark(h Header) bool {
	if !strings.HasPrefix(h.Name, ":") {
		return false
	}
	return h.Name == headerCaller || h.Name == headerRun || h.Name == headerOnConflict || codecOf(h.Name) != nil
}

// WithoutForgedMarks returns the headers of a user without those that a decoder would take for marks. It does not
// change the given ones.
func WithoutForgedMarks(headers []Header) []Header {
	if !slices.ContainsFunc(headers, isMark) {
		return headers
	}
	return slices.DeleteFunc(slices.Clone(headers), isMark)
}

// hasMarkHeaders reports whether marks and a policy need any header.
func hasMarkHeaders(marks Marks, policy ConflictPolicy) bool {
	return !marks.IsZero() || policy.IsConditional()
}

// markHeadersUsual is the number of marks for which the stack has room. Few messages have more.
const markHeadersUsual = 4

// appendMarkHeaders appends the headers for marks and a policy, in no order.
func appendMarkHeaders(list []Header, marks Marks, policy ConflictPolicy) []Header {
	if policy.IsConditional() {
		list = append(list, Header{headerOnConflict, policy.Name()})
	}

	common := marks.common()
	if common.caller != "" {
		list = append(list, Header{headerCaller, common.caller})
	}
	if common.run != 0 {
		list = append(list, Header{headerRun, strconv.FormatUint(uint64(common.run), 10)})
	}
	if common.rare == nil {
		return list
	}

	for n := range markCodecs {
		if value := markCodecs[n].encode(common.rare); value != "" {
			list = append(list, Header{markCodecs[n].name, value})
		}
	}
	return list
}

// compareStored orders headers by name. The claim and the mark of AtMostOnce come first, because release 0.9.0 looks
// for them only there.
func compareStored(a, b Header) int {
	rank := func(h Header) int {
		switch h.Name {
		case headerClaim:
			return 0
		case headerOnce:
			return 1
		}
		return 2
	}
	return cmp.Or(rank(a)-rank(b), strings.Compare(a.Name, b.Name))
}

// appendStoredHeaders appends the headers of a user in their order, and those of the marks among them.
func appendStoredHeaders(stored, headers []Header, marks Marks, policy ConflictPolicy) []Header {
	var room [markHeadersUsual]Header
	own := appendMarkHeaders(room[:0], marks, policy)
	slices.SortFunc(own, compareStored)

	for _, mark := range own {
		for len(headers) > 0 && compareStored(headers[0], mark) <= 0 {
			if headers[0].Name != mark.Name {
				stored = append(stored, headers[0])
			}
			headers = headers[1:]
		}
		stored = append(stored, mark)
	}
	return append(stored, headers...)
}

// EncodeHeaders returns the headers and the policy that logs, the wire and hashes have for a message. The result may
// be the given list, which it does not change.
func EncodeHeaders(headers []Header, marks Marks, policy ConflictPolicy) ([]Header, ConflictPolicy) {
	if !hasMarkHeaders(marks, policy) {
		return headers, policy
	}
	return appendStoredHeaders(nil, headers, marks, policy), policy.stored()
}

// stored returns the number that stands for a policy beside its header.
func (p ConflictPolicy) stored() ConflictPolicy {
	if p.IsConditional() {
		return ConflictReject
	}
	return p
}

// DecodeHeaders is the inverse of EncodeHeaders. It uses the memory of the stored headers again.
func DecodeHeaders(stored []Header, policy ConflictPolicy) ([]Header, Marks, ConflictPolicy) {
	var common sharedMarks
	for _, h := range stored {
		switch {
		case !isMark(h) || h.Value == "":
		case h.Name == headerCaller:
			common.caller = h.Value
		case h.Name == headerRun:
			run, _ := strconv.ParseUint(h.Value, 10, 64) // the engine has written it
			common.run = Index(run)
		case h.Name == headerOnConflict:
			// A name from a later release counts as ConflictReject, which repeats nothing.
			if named, _ := ConflictPolicyNamed(h.Value); policy == ConflictReject && named.IsConditional() {
				policy = named
			}
		default:
			if common.rare == nil {
				common.rare = new(RareMarks)
			}
			codecOf(h.Name).decode(common.rare, h.Value)
		}
	}

	if common.rare != nil && *common.rare == (RareMarks{}) {
		common.rare = nil
	}
	var marks Marks
	marks.replace(common)

	headers := slices.DeleteFunc(stored, isMark)
	if len(headers) == 0 {
		headers = nil
	}
	return headers, marks, policy
}

// appendHeaderFields appends the result of EncodeHeaders, without memory from the heap in most cases.
func appendHeaderFields(b []byte, field FieldNumber, headers []Header, marks Marks, policy ConflictPolicy) []byte {
	var room [2 * markHeadersUsual]Header
	stored := appendStoredHeaders(room[:0], headers, marks, policy)
	for n := range stored {
		b = AppendHeaderField(b, field, &stored[n])
	}
	return b
}

// marksSize returns the bytes in the headers for marks and a policy.
func marksSize(marks Marks, policy ConflictPolicy) int {
	var room [markHeadersUsual]Header
	return headersSize(appendMarkHeaders(room[:0], marks, policy))
}

// decodeHeaders takes the marks and the policy of a delivery out of its stored headers. It stores no number for its policy.
func (d *Delivery) decodeHeaders() {
	var policy ConflictPolicy
	d.Headers, d.Marks, policy = DecodeHeaders(d.Headers, ConflictReject)
	if policy.IsConditional() {
		d.OnConflict = policy
	}
}

// AppendTaskHeaders appends the headers of a task, and the one for its InputFields.
func AppendTaskHeaders(b []byte, field FieldNumber, t *Task) []byte {
	if t.InputFields != "" {
		b = AppendHeaderField(b, field, &Header{headerFields, t.InputFields})
	}
	for n := range t.Headers {
		b = AppendHeaderField(b, field, &t.Headers[n])
	}
	return b
}

// TaskHeader adds the current field, one of those of AppendTaskHeaders, to a task. It drops other marks, which the
// activities of remote children have inherited in release 0.9.0, and which no code has read.
func (d *Decoder) TaskHeader(t *Task) {
	switch h := d.Header(); {
	case h.Name == headerFields:
		t.InputFields = h.Value
	case !isMark(h):
		t.Headers = append(t.Headers, h)
	}
}

// inputFieldsSize returns the bytes in the header for InputFields.
func (t *Task) inputFieldsSize() int {
	if t.InputFields == "" {
		return 0
	}
	return len(headerFields) + len(t.InputFields)
}

// codeUnapplied stands for Error.Unapplied among the further codes of an error.
const codeUnapplied = ":unapplied"

// EncodedAlso returns the further codes that logs, the wire and clients get for an error. The result may be Also.
func (e *Error) EncodedAlso() []string {
	if !e.Unapplied {
		return e.Also
	}
	return append(slices.Clip(e.Also), codeUnapplied)
}

// DecodeAlso adds results of EncodedAlso to a new error.
func (e *Error) DecodeAlso(codes ...string) {
	for _, code := range codes {
		if code == codeUnapplied {
			e.Unapplied = true
		} else {
			e.Also = append(e.Also, code)
		}
	}
}

// remoteStartMark follows the partition in the invocation id of a start from another application. So the message and
// the stored answer of the start both have that fact.
const remoteStartMark = "\xfestart"

// AsRemoteStart returns an id for a start from another application, with the same partition and last eight bytes.
func (id InvocationID) AsRemoteStart() InvocationID {
	copy(id[2:], remoteStartMark)
	return id
}

// IsRemoteStart reports whether an id is a result of AsRemoteStart.
func (id InvocationID) IsRemoteStart() bool {
	return string(id[2:][:len(remoteStartMark)]) == remoteStartMark
}
