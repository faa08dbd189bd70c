package translate

import (
	"cmp"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
)

// Limits of the number of entries in a page of a list. 1,000 keys of 1,024 bytes are
// 1 MiB.
const (
	ListLimitDefault = 100
	ListLimitMax     = 1000
)

// horizon is 2200-01-01 in UTC. Later times in requests are mistakes, and msg.Time ends in
// 2262.
const horizon = msg.Time(7_258_118_400 * 1_000_000_000)

// Operations for operators. They are not in package client, because only the HTTP
// interface offers them.
const (
	ListParked      client.Operation = "list_parked"
	ListDeadLetters client.Operation = "list_dead_letters"
	ListLocks       client.Operation = "list_locks"
	ResumeParked    client.Operation = "resume_parked"
	SkipInput       client.Operation = "skip_input"
	Redeliver       client.Operation = "redeliver" // the dead letter InvocationID
	Discard         client.Operation = "discard"   // the dead letter InvocationID
	ReleaseLock     client.Operation = "release_locks"
	RetryStep       client.Operation = "retry_step"
	FailStep        client.Operation = "fail_step"
	EntityDetails   client.Operation = "details"
)

// operation is the form of a client.Operation in a msg.Request.
type operation struct {
	operation msg.Operation
	mode      msg.Mode
}

var operations = map[client.Operation]operation{
	client.Call:      {msg.OperationCall, 0},
	client.Submit:    {msg.OperationSubmit, 0},
	client.Peek:      {msg.OperationPeek, 0},
	client.Inspect:   {msg.OperationInspect, 0},
	client.Exists:    {msg.OperationExists, 0},
	client.Delete:    {msg.OperationDelete, 0},
	client.Reminders: {msg.OperationReminders, 0},
	client.List:      {msg.OperationList, 0},
	client.Result:    {msg.OperationResult, 0},
	client.Next:      {msg.OperationWatch, 0},
	client.Raise:     {msg.OperationRaise, 0},
	client.Erase:     {msg.OperationErase, 0},

	client.Start:     {msg.OperationSubmit, msg.ModeWorkflow},
	client.Signal:    {msg.OperationSubmit, msg.ModeSignal},
	client.Query:     {msg.OperationCall, msg.ModeQuery},
	client.Ask:       {msg.OperationAsk, msg.ModeSignal},
	client.AskAgain:  {msg.OperationAnswer, msg.ModeSignal},
	client.Describe:  {msg.OperationDescribe, msg.ModeWorkflow},
	client.NextOfRun: {msg.OperationWatch, msg.ModeWorkflow},
	client.History:   {msg.OperationHistory, msg.ModeWorkflow},
	client.KeptRuns:  {msg.OperationHistory, msg.ModeWorkflow},
	client.ListRuns:  {msg.OperationList, msg.ModeWorkflow},
	client.Cancel:    {msg.OperationCancel, msg.ModeWorkflow},
	client.Terminate: {msg.OperationTerminate, msg.ModeWorkflow},
	client.Pause:     {msg.OperationPause, msg.ModeWorkflow},
	client.Resume:    {msg.OperationResume, msg.ModeWorkflow},
	client.Accept:    {msg.OperationAccept, msg.ModeWorkflow},
	client.Restart:   {msg.OperationRestart, msg.ModeWorkflow},
	client.Resolve:   {msg.OperationResolve, msg.ModeWorkflow},
	client.Reject:    {msg.OperationResolve, msg.ModeWorkflow},

	client.Publish:          {msg.OperationCall, 0},
	client.QueueStatus:      {msg.OperationPeek, 0},
	client.SetQueueLimits:   {msg.OperationCall, 0},
	client.ResetQueueLimits: {msg.OperationCall, 0},

	client.Progress:     {msg.OperationProgress, msg.ModeWorkflow},
	client.NextProgress: {msg.OperationProgress, msg.ModeWorkflow},

	ListParked:      {msg.OperationParked, 0},
	ListDeadLetters: {msg.OperationDeadLetters, 0},
	ListLocks:       {msg.OperationLocks, 0},
	ResumeParked:    {msg.OperationResume, 0},
	SkipInput:       {msg.OperationSkip, 0},
	Redeliver:       {msg.OperationRedeliver, 0},
	Discard:         {msg.OperationDiscard, 0},
	EntityDetails:   {msg.OperationDetails, 0},
	ReleaseLock:     {msg.OperationRelease, 0},
	RetryStep:       {msg.OperationRetryStep, msg.ModeWorkflow},
	FailStep:        {msg.OperationFailStep, msg.ModeWorkflow},
}

// Translate sets the fields of an empty request from the request of a client, and checks
// them. It shares the body. The caller sets the session, the traceparent and the holder of
// a lock.
func Translate(request *msg.Request, r *client.Request, now func() time.Time) *msg.Error {
	known, ok := operation{operation: msg.OperationCall}, true
	if r.Operation != client.Call { // most are, and need no lookup
		known, ok = operations[r.Operation]
	}
	if !ok {
		return msg.Invalid("unknown operation %.100q", r.Operation)
	}
	if r.Namespace != "" {
		return msg.Invalid("namespaces are reserved: want an empty one, not %.100q", r.Namespace)
	}
	request.Operation, request.Mode, request.Exact = known.operation, known.mode, r.Exact
	if r.OneWay && r.Operation == client.Call {
		request.Operation = msg.OperationSubmit
	}
	request.Target, request.Handler = msg.Ref{Kind: r.Kind, Key: r.Key}, r.Handler
	request.Identity.IdempotencyKey = r.IdempotencyKey
	err := checkIdempotencyKey(r.IdempotencyKey)
	if err == nil {
		request.Payload, err = Input(r.ContentType, r.Body)
	}
	if err == nil {
		request.Headers, err = headersOf(r.Header)
	}
	if err == nil {
		SetReason(request, r.Reason)
		err = setTimes(request, r, now)
	}
	if err == nil {
		err = setSubject(request, r)
	}
	return err
}

// setSubject sets the fields that only some operations have.
func setSubject(request *msg.Request, r *client.Request) (err *msg.Error) {
	switch r.Operation {
	case client.QueueStatus, client.SetQueueLimits, client.ResetQueueLimits:
		return setQueue(request, r)
	case client.Publish:
		m := publish.Message(r)
		request.Hidden, request.Target, request.Handler, request.Headers = true, m.Target, m.Handler, m.Headers
		return publish.Check(r)
	}
	if request.Operation.IsList() {
		return setPage(request, r)
	}
	if request.Operation.Scope() == msg.ScopeInvocation {
		request.Wait = r.Wait
		id, err := msg.ParseInvocationID(r.InvocationID)
		if err != nil {
			return msg.Invalid("%v", err)
		}
		request.Invocation = id
		return nil
	}
	switch request.Operation {
	case msg.OperationRaise:
		request.Wait = !r.OneWay
		for _, ref := range r.Refs {
			request.Refs = append(request.Refs, msg.Ref{Kind: ref.Kind, Key: ref.Key})
		}
		return nil
	case msg.OperationResolve:
		return setPromise(request, r)
	case msg.OperationDescribe, msg.OperationHistory:
		request.Wait = r.Wait && request.Operation == msg.OperationDescribe
		request.Holder.Run = msg.Index(r.Run)
		if _, err := pendingPage(r.After, r.Limit); err != nil {
			return err
		}
	case msg.OperationWatch, msg.OperationProgress:
		request.Wait, request.Version = r.Operation != client.Progress, msg.Index(r.Version)
	case msg.OperationRestart, msg.OperationRetryStep, msg.OperationFailStep:
		request.Holder.Run = msg.Index(r.Run)
		if request.Restart, err = RestartOptions(r); err == nil {
			err = setStep(request, r)
		}
	case msg.OperationSubmit:
		if isStart(request) {
			err = setStart(request, r)
		}
		policy := request.OnConflict
		if policy.Renews() && !r.Wait {
			request.Marks.Update(func(marks *msg.RareMarks) { marks.Start.NoWait = true })
		}
		request.IfStarted = r.IfStarted && r.Operation == client.Signal
		if (request.IfStarted || policy.Renews()) && (r.Delay != 0 || !r.NotBefore.IsZero()) {
			err = service.DelayedCondition(policy.Name())
		}
	}
	if err != nil {
		return err
	}
	return ingress.CheckKey(request)
}

// setStep sets the step of a request, or the handler that checks the new input of a restart.
func setStep(request *msg.Request, r *client.Request) *msg.Error {
	if ingress.IsNothing(request.Payload) { // as some tools send with each POST
		request.Payload = msg.Payload{}
	}
	switch input := len(request.Payload.Body) > 0; {
	case r.Step > 0 && input:
		return msg.Errorf(msg.CodeConflict, "a restart from a step keeps the input: leave out the step or the new input")
	case r.Step > 0:
		request.Steps = []msg.StepNumber{msg.StepNumber(r.Step)}
	case input:
		request.Handler = msg.HandlerRun
	}
	return nil
}

// setPromise sets the promise of a request, and the error that rejects it.
func setPromise(request *msg.Request, r *client.Request) (err *msg.Error) {
	id, parseErr := msg.ParsePromiseID(r.Promise)
	if parseErr != nil {
		return msg.Invalid("%v", parseErr)
	}
	request.Promise, request.Target = id, id.Target
	if r.Operation == client.Reject {
		request.Err, err = Rejection(request.Payload)
		request.Payload = msg.Payload{}
	}
	return err
}

// setPage sets the page of a list.
func setPage(request *msg.Request, r *client.Request) (err *msg.Error) {
	limit, err := pageLimit(r.Limit)
	if err != nil {
		return err
	}
	request.Limit = limit + 1 // the additional entry shows whether another page follows
	if r.Operation == client.List {
		request.After = r.After
		return nil
	}
	request.Parked = r.Operation == client.ListRuns && isParked(r.Status)
	request.After, err = ParseCursor(r.After)
	return err
}

// pageLimit returns the size of a page: the default for 0, and at most ListLimitMax.
func pageLimit(limit int) (int, *msg.Error) {
	if limit < 0 {
		return 0, msg.Invalid("the limit is %d, want a number from 1 to %d", limit, ListLimitMax)
	}
	return min(cmp.Or(limit, ListLimitDefault), ListLimitMax), nil
}

// setStart sets the fields of a start.
func setStart(request *msg.Request, r *client.Request) *msg.Error {
	request.Handler = msg.HandlerRun
	if request.Target.Key == "" {
		request.Target.Key = client.RunID(r.Kind, r.IdempotencyKey)
	}
	if r.Wait && request.NotBefore > 0 {
		return msg.Invalid("a delayed start cannot wait for the end: describe the workflow later")
	}
	policy, err := ConflictPolicy(r.OnConflict)
	request.OnConflict = policy
	return err
}

// setTimes sets the time at which the request may begin, and its deadline.
func setTimes(request *msg.Request, r *client.Request, clock func() time.Time) *msg.Error {
	deadline := r.Deadline
	if r.Delay == 0 && r.NotBefore.IsZero() && deadline.IsZero() {
		return nil // without reading the clock, for speed
	}
	if r.Delay < 0 {
		return msg.Invalid("the delay is %v, want zero or more", r.Delay)
	}
	now := clock()
	begin := r.NotBefore
	if r.Delay > 0 && begin.Before(now.Add(r.Delay)) {
		begin = now.Add(r.Delay)
	}
	if !begin.IsZero() && request.Operation != msg.OperationSubmit {
		return msg.Invalid("only Submit, Start and Signal requests can have a delay")
	}
	if begin.After(horizon.Std()) || deadline.After(horizon.Std()) {
		return msg.Invalid("the request has a time after the year 2200")
	}
	if !deadline.IsZero() {
		request.Deadline = max(1, msg.TimeOf(deadline)) // 0 would mean no deadline
	}
	request.At = msg.DeadlineOf(r.NotBefore)
	if begin.After(now) {
		request.NotBefore = msg.TimeOf(begin)
	}
	if request.Deadline != 0 && request.Deadline < request.NotBefore {
		return msg.Invalid("the deadline %v is before the end of the delay, %v", request.Deadline.Std(), request.NotBefore.Std())
	}
	return nil
}
