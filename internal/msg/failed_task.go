package msg

import "slices"

// This file lets a failed step keep its Attempt.ID when a restart repeats it. All of it needs RulesDefaults.
// See docs/adr/0239.

// TaskToken has the parts of TaskRun.Token that differ among the tasks of an instance. The zero value means none.
type TaskToken struct {
	Nonce uint64
	Step  StepNumber
}

// TokenParts returns the parts of the task's token.
func (t *Task) TokenParts() TaskToken {
	if t.TokenStep != 0 {
		return TaskToken{t.Nonce, t.TokenStep}
	}
	return TaskToken{t.Nonce, t.Step}
}

// SetToken gives a task with a step its token.
func (t *Task) SetToken(token TaskToken) {
	t.Nonce = token.Nonce
	if token.Step != t.Step {
		t.TokenStep = token.Step
	}
}

// KeptToken offers the token of a failed step to the step that repeats it after a restart.
type KeptToken struct {
	Step  StepNumber // in the earlier run
	Name  string
	Hash  Fingerprint
	Token TaskToken // zero for an equal step that gets a new one, and so must not take that of a later step
}

// unansweredCodes are the codes of final classes with which an activity ends although its partner has not answered.
var unansweredCodes = []string{CodeFailed, CodePanic, CodeCancelled, CodeQuarantined, CodePayloadTooLarge, CodeOutcomeUnknown}

// isAnswer reports whether an activity's error is declared and final. Its partner may have stored that under the
// attempt's id, and would give it again.
func (e *Error) isAnswer() bool {
	return !e.Class.InvitesRetry() && !slices.Contains(unansweredCodes, e.Code)
}

// OnlySeemsAnswer reports whether an error of OfTask has the code of an answer and is none, as one in transit.
func (e *Error) OnlySeemsAnswer() bool { return e.Token.Nonce != 0 && e.isAnswer() }

// OfTask returns the error, or nil, with which an activity or a local step ends. Stored is true if it comes from the
// stored answer to a request, and retryable if the runner has taken it for no answer.
func (e *Error) OfTask(token TaskToken, stored, retryable bool) *Error {
	if e == nil {
		return nil
	}

	of := *e
	of.Token, of.Stored = TaskToken{}, stored
	if !stored && (retryable || !e.isAnswer()) && token.Nonce != 0 {
		of.Token = token
	}
	return &of
}

// keptTokenBytes is about the size of a KeptToken in a record, without its name.
const keptTokenBytes = 48

func (r *Restart) tokensSize() (total int) {
	for n := 0; r != nil && n < len(r.Tokens); n++ {
		total += keptTokenBytes + len(r.Tokens[n].Name)
	}
	return total
}

func appendKeptTokenElement(b []byte, field FieldNumber, k *KeptToken) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(k.Step))
	b = AppendStringField(b, 2, k.Name)
	b = AppendFixed16Field(b, 3, k.Hash)
	return CloseMessage(appendTaskTokenField(b, 4, k.Token), mark)
}

func appendTaskTokenField(b []byte, field FieldNumber, t TaskToken) []byte {
	if t == (TaskToken{}) {
		return b
	}
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, t.Nonce)
	b = AppendUvarintField(b, 2, uint64(t.Step))
	return CloseMessage(b, mark)
}

func (d *Decoder) taskToken() (t TaskToken) {
	for s := range d.nested("TaskToken") {
		switch s.Field() {
		case 1:
			t.Nonce = s.Uvarint()
		case 2:
			t.Step = StepNumber(s.Uvarint())
		default:
			s.Unknown()
		}
	}
	return t
}

func (d *Decoder) keptToken() (k KeptToken) {
	for s := range d.nested("KeptToken") {
		switch s.Field() {
		case 1:
			k.Step = StepNumber(s.Uvarint())
		case 2:
			k.Name = s.Text()
		case 3:
			k.Hash = s.Fixed16()
		case 4:
			k.Token = s.taskToken()
		default:
			s.Unknown()
		}
	}
	return k
}
