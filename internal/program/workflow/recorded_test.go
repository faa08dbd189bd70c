package workflow_test

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: the runtime does exactly what release 0.5.0 did, because open runs replay its journals. Method: generated
// programs run in generated worlds, and the hash of all their outcomes is compared with the one that 0.5.0 gave.
// The hashes are never written again. To see a difference, compare the output of -program in two commits.

var shownProgram = flag.Int("program", -1, "print the trace of this generated program")

// The plain run takes about a second.
const (
	programsQuick = 2500
	programsFull  = 5000
)

func TestGeneratedProgramsGiveTheRecordedOutcomes(t *testing.T) {
	if *shownProgram >= 0 {
		t.Logf("%s\n%s", describe(newRecording(*shownProgram).code), record(*shownProgram).portableTrace())
		return
	}
	file, err := os.ReadFile("testdata/outcomes-0.5.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	var changed []int
	reached := map[string]bool{}
	for seed, want := range strings.Split(string(file), "\n")[:fulltest.Count(programsQuick, programsFull)] {
		w := record(seed)
		if fmt.Sprint(seed, " ", w.hash()) != want {
			changed = append(changed, seed)
		}
		for _, name := range stepsOf(w.journal) {
			reached[name] = true
		}
	}
	if len(changed) > 0 {
		t.Errorf("%d programs have other outcomes; see the first with -run RecordedOutcomes -v -program %d", len(changed), changed[0])
	}
	for mark := range markedRuns {
		if !reached[mark] {
			t.Errorf("no program reaches the mark %q", mark)
		}
	}
}

func (w *recording) hash() string {
	sum := sha256.Sum256([]byte(w.portableTrace()))
	return fmt.Sprintf("%x", sum[:6])
}

var sourceLine = regexp.MustCompile(`HERE/\w+_test\.go:\d+`)

// portableTrace returns the trace without the paths and line numbers of user code.
func (w *recording) portableTrace() string {
	_, file, _, _ := runtime.Caller(0)
	trace := sourceLine.ReplaceAllString(strings.ReplaceAll(w.trace.String(), path.Dir(file), "HERE"), "LINE")
	trace = laterWarnings.ReplaceAllString(trace, "")
	return recordedWording.Replace(placeOfPanic.ReplaceAllString(trace, "$1"))
}

// The recordings are older than these texts for operators, and have to stay as they are.
var (
	placeOfPanic    = regexp.MustCompile(`(panic in workflow [^']*), at LINE| Log:'panic at LINE[^']*'`)
	laterWarnings   = regexp.MustCompile(`level=WARN msg="(a failed workflow waits|a workflow with locks stops|a strand has received|(Select|Any) has returned) .*\n`)
	recordedWording = strings.NewReplacer("and then make the change in a new edition, or behind Patch", "or keep the old way with Patch",
		"w/1: it was restarted", "w/1 at : it was restarted")
)

// describe returns a value as text. It leaves out empty fields, so that a new field changes no hash until it is used.
func describe(value any) string { return string(appendValue(nil, reflect.ValueOf(value))) }

func appendValue(b []byte, v reflect.Value) []byte {
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[msg.StepKind](), v.Type() == reflect.TypeFor[msg.DeliveryKind]():
		return fmt.Append(b, v)
	case v.Type() == reflect.TypeFor[msg.Unheard]():
		return fmt.Appendf(b, "'%s'", new(v.Interface().(msg.Unheard)).Text())
	case v.CanInt():
		return strconv.AppendInt(b, v.Int(), 10)
	case v.CanUint():
		return strconv.AppendUint(b, v.Uint(), 10)
	case kind == reflect.Pointer:
		return appendValue(b, v.Elem())
	case kind == reflect.Struct:
		return appendFields(b, asRecorded(v))
	case kind == reflect.String:
		return fmt.Appendf(b, "'%s'", v.String())
	case kind == reflect.Array:
		return fmt.Appendf(b, "%x", v.Convert(reflect.TypeFor[[16]byte]()))
	case v.Type() == reflect.TypeFor[[]byte]():
		return fmt.Appendf(b, "'%s'", v.Bytes())
	case kind == reflect.Slice:
		b = append(b, '[')
		for n := range v.Len() {
			b = append(appendValue(b, v.Index(n)), ',')
		}
		return append(b, ']')
	}
	return fmt.Append(b, v) // it sorts the keys of a map
}

// recordedOrder is the order of an outcome's fields in the recorded hashes. Any others come first.
var recordedOrder = strings.Fields(`
	Run Output Err Keep Panicked Fault Root Version Changes Rows Delete Sends Tail Remind Forget Park Passing Exempt Tasks Stop Reader
	Novel Erases Later Replies Unheard Defer Offer DeadLetter Steps Draws Promises Ended Unfinished Yielded Undoing HasResults
	AwaitsLog Rules Lock AwaitsSignals AwaitsSteps AwaitsFinish NoneReceived Unawaited Begin LateSignals Closed Recall Drain Progress
	Attributes Unmarked Unfit Accept Claim PromiseTags Received`)

var outcomeFields = slices.SortedStableFunc(reflect.TypeFor[msg.Outcome]().Fields(), func(a, b reflect.StructField) int {
	return slices.Index(recordedOrder, a.Name) - slices.Index(recordedOrder, b.Name)
})

// asRecorded returns a struct as the recordings have it, with its marks among its headers.
func asRecorded(v reflect.Value) reflect.Value {
	if v.Type() != reflect.TypeFor[msg.Outgoing]() {
		return v
	}
	out := v.Interface().(msg.Outgoing)
	out.Headers, out.OnConflict = msg.EncodeHeaders(out.Headers, out.Marks, out.OnConflict)
	out.Marks = msg.Marks{}
	return reflect.ValueOf(out)
}

func appendFields(b []byte, v reflect.Value) []byte {
	b = append(b, '{')
	for n := range v.NumField() {
		if v.Type() == reflect.TypeFor[msg.Outcome]() {
			n = outcomeFields[n].Index[0]
		}
		if field := v.Field(n); !isEmpty(field) {
			b = append(b, " "+v.Type().Field(n).Name+":"...)
			b = appendValue(b, field)
		}
	}
	return append(b, " }"...)
}

// isEmpty treats an empty list like nil, since a record does.
func isEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Slice, reflect.Map:
		return v.Len() == 0
	case reflect.Struct:
		for _, field := range v.Fields() {
			if !isEmpty(field) {
				return false
			}
		}
		return true
	default:
		return v.IsZero()
	}
}
