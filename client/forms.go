package client

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// form turns a Request into a request of the table of operations.
type form struct {
	row      *operations.Row
	segments func(Request) ([]string, error) // returns the values of the path's placeholders
	complete func(*call, Request) error      // sets the query, the headers and the body
}

var forms = map[Operation]form{
	Call:      {operations.Call, ofHandler, (*call).run},
	Submit:    {operations.Submit, ofHandler, (*call).run},
	Peek:      {operations.Call, ofHandler, (*call).run},
	Inspect:   {operations.Inspect, ofEntity, (*call).setHeaders},
	Next:      {operations.Inspect, ofEntity, (*call).next},
	Exists:    {operations.Exists, ofEntity, (*call).setHeaders},
	Delete:    {operations.Delete, ofEntity, (*call).setHeaders},
	Reminders: {operations.Reminders, ofEntity, (*call).setHeaders},
	Erase:     {operations.Erase, ofEntity, (*call).erase},
	List:      {operations.ListEntities, ofKind("kind"), (*call).list},
	Result:    {operations.Result, ofInvocation, (*call).result},
	Raise:     {operations.Raise, ofEvent, (*call).raise},

	Start:        {operations.Start, ofNewRun, (*call).start},
	Signal:       {operations.Signal, ofRunHandler("signal"), (*call).signal},
	Query:        {operations.Query, ofRunHandler("query"), (*call).setBody},
	Ask:          {operations.Ask, ofRunHandler("request"), (*call).ask},
	AskAgain:     {operations.AskAgain, ofRunHandler("request"), (*call).askAgain},
	Describe:     {operations.Describe, ofRun, (*call).describe},
	NextOfRun:    {operations.Describe, ofRun, (*call).next},
	Progress:     {operations.Progress, ofRun, (*call).setHeaders},
	NextProgress: {operations.Progress, ofRun, (*call).next},
	History:      {operations.History, ofRun, (*call).history},
	KeptRuns:     {operations.KeptRuns, ofRun, (*call).setHeaders},
	Cancel:       {operations.Cancel, ofRun, (*call).setHeaders},
	Terminate:    {operations.Terminate, ofRun, (*call).setHeaders},
	Pause:        {operations.Pause, ofRun, (*call).setHeaders},
	Resume:       {operations.Resume, ofRun, (*call).setHeaders},
	Accept:       {operations.Accept, ofRun, (*call).setHeaders},
	Restart:      {operations.Restart, ofRun, (*call).restart},
	Resolve:      {operations.Resolve, ofPromise, (*call).setBody},
	Reject:       {operations.Reject, ofPromise, (*call).setBody},
	ListRuns:     {operations.ListRuns, ofKind("workflow"), (*call).runs},
	FindRuns:     {operations.FindRuns, ofNothing, (*call).findRuns},
	EraseRuns:    {operations.EraseRuns, ofNothing, (*call).eraseRuns},

	PutSchedule:       {operations.PutSchedule, ofSchedule, (*call).setBody},
	DescribeSchedule:  {operations.DescribeSchedule, ofSchedule, (*call).setHeaders},
	DeleteSchedule:    {operations.DeleteSchedule, ofSchedule, (*call).setHeaders},
	Backfill:          {operations.Backfill, ofSchedule, (*call).backfill},
	DropTimes:         {operations.DropTimes, ofSchedule, (*call).setHeaders},
	PauseSchedule:     {operations.PauseSchedule, ofSchedule, (*call).setHeaders},
	ResumeSchedule:    {operations.ResumeSchedule, ofSchedule, (*call).setHeaders},
	RunSchedule:       {operations.RunSchedule, ofSchedule, (*call).setHeaders},
	RunScheduleIfIdle: {operations.RunScheduleIfIdle, ofSchedule, (*call).setHeaders},

	QueueStatus:      {operations.DescribeQueue, ofKind("queue"), orOfKey(operations.DescribeQueueKey)},
	SetQueueLimits:   {operations.SetQueue, ofKind("queue"), orOfKey(operations.SetQueueKey)},
	ResetQueueLimits: {operations.ResetQueue, ofKind("queue"), orOfKey(operations.ResetQueueKey)},

	Publish:     {operations.Publish, ofKind("topic"), (*call).publish},
	EraseEvents: {operations.EraseEvents, ofKind("topic"), (*call).eraseEvents},
	SetTopic:    {operations.SetTopic, ofKind("topic"), (*call).setBody},

	AppendFeed:     {operations.AppendFeed, ofFeed, (*call).setBody},
	WriteStream:    {operations.WriteStream, ofFeed, (*call).setBody},
	ReadFeed:       {operations.ReadFeed, ofFeed, (*call).readFeed},
	DeleteFeed:     {operations.DeleteFeed, ofFeed, (*call).setBody},
	ListEndpoints:  {operations.ListEndpoints, ofFeed, (*call).setBody},
	SetEndpoint:    {operations.SetEndpoint, ofEndpoint, (*call).setBody},
	ReplayEndpoint: {operations.ReplayEndpoint, ofEndpoint, (*call).setBody},
	RemoveEndpoint: {operations.RemoveEndpoint, ofEndpoint, (*call).setBody},

	Find:  {operations.Find, ofGroup, (*call).search},
	Count: {operations.Find, ofGroup, (*call).search},
	SQL:   {operations.SQL, ofNothing, (*call).sql},
}

// checkSegment returns an error for a name that cannot be a segment of a URL.
func checkSegment(what, name string) error {
	if name == "" || name == "." || name == ".." {
		return fmt.Errorf("invalid name of a %s: %q", what, name)
	}
	return nil
}

// checkID returns an error for an invalid id of a run or a schedule.
func checkID(what, id string) error {
	if err := CheckKey(id); err != nil {
		return fmt.Errorf("invalid id of a %s: %w", what, err)
	}
	return nil
}

func ofNothing(Request) ([]string, error) { return nil, nil }

func ofKind(what string) func(Request) ([]string, error) {
	return func(r Request) ([]string, error) { return []string{r.Kind}, checkSegment(what, r.Kind) }
}

func ofEntity(r Request) ([]string, error) {
	return []string{r.Kind, r.Key}, cmp.Or(checkSegment("kind", r.Kind), CheckKey(r.Key))
}

func ofHandler(r Request) ([]string, error) {
	return []string{r.Kind, r.Key, r.Handler}, cmp.Or(checkSegment("kind", r.Kind), CheckKey(r.Key), checkSegment("handler", r.Handler))
}

func ofInvocation(r Request) ([]string, error) {
	if r.InvocationID == "" {
		return nil, errors.New("the invocation id is empty")
	}
	return []string{r.InvocationID}, nil
}

func ofEvent(r Request) ([]string, error) {
	return []string{r.Handler}, checkSegment("event", r.Handler)
}

func ofRun(r Request) ([]string, error) {
	return []string{r.Kind, r.Key}, cmp.Or(checkSegment("workflow", r.Kind), checkID("workflow", r.Key))
}

// ofNewRun chooses the id of the run if it has none, so that a repeat finds the same run.
func ofNewRun(r Request) ([]string, error) {
	if r.Key == "" {
		r.Key = RunID(r.Kind, r.IdempotencyKey)
	}
	return ofRun(r)
}

func ofRunHandler(what string) func(Request) ([]string, error) {
	return func(r Request) ([]string, error) {
		run, err := ofRun(r)
		return append(run, r.Handler), cmp.Or(err, checkSegment(what, r.Handler))
	}
}

func ofPromise(r Request) ([]string, error) {
	return []string{r.Promise}, checkSegment("promise", r.Promise)
}

func ofSchedule(r Request) ([]string, error) {
	return []string{r.Kind, r.Key}, cmp.Or(checkSegment("workflow", r.Kind), checkID("schedule", r.Key))
}

func ofFeed(r Request) ([]string, error) {
	return []string{r.Kind, r.Key}, cmp.Or(checkSegment("feed", r.Kind), CheckKey(r.Key))
}

func ofEndpoint(r Request) ([]string, error) {
	name := cmp.Or(r.Handler, "default")
	key, err := ofFeed(r)
	return append(key, name), cmp.Or(err, checkSegment("feed's endpoint", name))
}

func ofGroup(r Request) ([]string, error) {
	return []string{r.Kind, r.Key}, cmp.Or(checkSegment("view", r.Kind), view.CheckGroup(r.Key))
}
