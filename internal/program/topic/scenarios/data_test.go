//go:build integration

package scenarios

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: an event is refused, or keeps its meaning. Method: events as their senders write them, and
// what handlers, readers and URLs get.

// kept has the inputs of an entity by the ids of their events.
type kept struct{ Inputs map[string]json.RawMessage }

var (
	keepers   = holdfast.NewEntity[kept]("keeper")
	keeperApp = holdfast.NewApp("mail", keeping[string]("text"), keeping[[]byte]("bytes"), keeping[int]("number"), keeping[json.RawMessage]("json"))
)

func keeping[In any](name string) holdfast.Part {
	return holdfast.NewUpdate[In, holdfast.Void](keepers, name).Handle(func(ctx *holdfast.UpdateContext[kept], in In) (_ holdfast.Void, err error) {
		if ctx.State.Inputs == nil {
			ctx.State.Inputs = map[string]json.RawMessage{}
		}
		ctx.State.Inputs[ctx.Header("ce-id")], err = json.Marshal(in)
		return holdfast.Void{}, err
	})
}

// typed returns the headers of an event in the binary mode. The content type may be empty.
func typed(contentType string, more ...string) []string {
	headers := binary("1", more...)
	if headers[1] = contentType; contentType == "" {
		return headers[2:]
	}
	return headers
}

var inJSONFormat = []string{"Content-Type", topic.TypeStructured}

func zipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return b.String()
}

func nested(levels int) string { return strings.Repeat("[", levels) + strings.Repeat("]", levels) }

func TestDataKeepsItsMeaning(t *testing.T) {
	r := newRig(t)
	for n, c := range []struct {
		body           string
		headers        []string
		handler, input string
		read           string // a part of the event in the JSON format
	}{
		{`2`, typed(""), "number", `2`, `{"data":2,"id"`},
		{`"hello"`, typed(""), "text", `"hello"`, `"data":"hello"`},
		{`hello`, typed(""), "text", `"hello"`, `"data_base64":"aGVsbG8="`},
		{`hello`, typed(""), "json", `"aGVsbG8="`, `"data_base64"`},
		{`2`, typed(""), "bytes", `"Mg=="`, `"data":2`},
		{`2`, typed("application/x-www-form-urlencoded"), "number", `2`, `{"data":2,"id"`},
		{"\ufeff2", typed("application/json"), "number", `2`, `"data":2`},
		{zipped("2"), typed("application/json", "Content-Encoding", "gzip"), "number", `2`, `"data":2`},
		{nested(plain.InputLevelsMax), typed("application/json"), "json", `[[[`, `"data":[[[`},
		{structured("1", `"data":`+nested(plain.InputLevelsMax)), inJSONFormat, "json", `[[[`, `"data":[[[`},
		{structured("1", `"data_base64":"Mg=="`), inJSONFormat, "json", `"Mg=="`, `"data_base64":"Mg=="`},
		{structured("1", `"datacontenttype":"application/xml","data":"a"`), inJSONFormat, "text", `"a"`, `"data":"a"`},
		{structured("1", `"datacontenttype":"application/sql","data":"a"`), inJSONFormat, "text", `"a"`, `"data":"a"`},
		{structured("1", `"datacontenttype":"text/plain; charset=iso-8859-1","data":"ü"`), inJSONFormat, "bytes", `"/A=="`, `"data":"ü"`},
		{structured("1", `"datacontenttype":"text/plain; charset=iso-8859-1","data":"€"`), inJSONFormat, "text", `"€"`, `charset=utf-8`},
		{`<a/>`, typed("application/xml"), "bytes", `"PGEvPg=="`, `"data":"<a/>"`},
		{"Gr\xfc\xdfe", typed("text/plain; charset=iso-8859-1"), "text", `"Grüße"`, `"data":"Grüße"`},
		{"h\x00i\x00", typed("text/plain; charset=UTF-16LE"), "text", `"hi"`, `"data":"hi"`},
		{"", typed("text/plain"), "text", `""`, `"data":""`},
		{"hi", typed("application/octet-stream; charset=binary"), "bytes", `"aGk="`, `"data_base64":"aGk="`},
		{"\xff", typed("application/octet-stream;charset=UTF-8"), "bytes", `"/w=="`, `"data_base64":"/w=="`},
		{"\xff", typed("text/xml"), "bytes", `"/w=="`, `"data_base64":"/w=="`},
		{"hi", typed("text/plain; charset=ascii"), "text", `"hi"`, `"data":"hi"`},
		{structured("1", `"data":1,"empty":"","flag":true,"seq":5,"text":"5"`), inJSONFormat, "number", `1`,
			`"empty":"","flag":true,"id":"1","seq":5,"source":"s","specversion":"1.0","text":"5"`},
		{"x", typed("text/plain", "ce-time", "2016-12-31t23:59:60.5z"), "text", `"x"`, `"time":"2016-12-31t23:59:60.5z"`},
	} {
		name := fmt.Sprint("t", n)
		r.want("204", "PUT topics/"+name+"/subscriptions/s", `{"kind":"keeper","handler":"`+c.handler+`"}`)
		r.want("204", "POST topics/"+name, c.body, c.headers...)
		r.want(c.read, "GET topics/"+name+"/events", "")
		r.await(`{"1":`, "entities/keeper/"+name)
		r.want(`{"1":`+c.input, "GET entities/keeper/"+name, "")
	}
}

func TestQuotesOfHeadersAreRemovedBeforePercents(t *testing.T) {
	for value, want := range map[string]string{
		`"a b"`: `a b`, `"a\"b\\"`: `a"b\`, `%22a%22`: `"a"`, `"%2541"`: `%41`, `"a`: `"a`, `"a" "b"`: `"a" "b"`, `100%`: `100%`,
	} {
		header := http.Header{"Ce-Specversion": {"1.0"}, "Ce-Id": {"1"}, "Ce-Source": {"s"}, "Ce-Type": {"t"}, "Ce-Subject": {value}}
		if events, err := topic.Parse(header, nil); err != nil || events[0].Attribute("subject") != want {
			t.Errorf("%s: got %v and error %v, want the subject %s", value, events, err, want)
		}
		header.Add("Ce-Subject", "another")
		if _, err := topic.Parse(header, nil); err == nil {
			t.Errorf("%s: got no error for two subjects", value)
		}
	}
}

func TestInvalidEventsAreRefused(t *testing.T) {
	r := newRig(t)
	for _, c := range []struct {
		body    string
		headers []string
		want    string
	}{
		{`{oops`, typed("application/json"), "not valid JSON"},
		{"\"\xfc\"", typed("application/json"), "not valid UTF-8"},
		{structured("1", `"datacontenttype":"application/json","data_base64":"e29vcHM="`), inJSONFormat, "not valid JSON"},
		{structured("1", "\"subject\":\"Gr\xfc\xdfe\""), inJSONFormat, "not valid UTF-8"},
		{"[" + structured("1", "\"data\":\"\xfc\"") + "]", []string{"Content-Type", topic.TypeBatch}, "not valid UTF-8"},
		{structured("1", `"subject":"\ud83d"`), inJSONFormat, "surrogate"},
		{structured("1", `"time":"yesterday"`), inJSONFormat, "RFC 3339"},
		{structured("1", `"time":5`), inJSONFormat, "want a string"},
		{"", typed("", "ce-time", "2030-02-30T00:00:00Z"), "RFC 3339"},
		{"", typed("", "ce-time", "2030-02-03T00:00:00"), "RFC 3339"},
		{"", typed("", "ce-subject", "a%0Ab"), "control characters"},
		{"", typed("", "ce-subject", "%C0%A0"), "UTF-8"},
		{"Gr\xfc\xdfe", typed("text/plain"), "name its charset"},
		{"h\x00i", typed("text/plain; charset=utf-16le"), "utf-16le"},
		{"h\xfc", typed("text/plain; charset=klingon"), `unsupported charset \"klingon\"`},
		{"2", typed("", "Content-Encoding", "br"), "unsupported Content-Encoding"},
		{"2", typed("", "Content-Encoding", "gzip"), "does not have its Content-Encoding"},
		{zipped(strings.Repeat("x", topic.BatchBytesMax+1)), typed("", "Content-Encoding", "gzip"), `413 {"error"`},
		{"x", []string{"Content-Type", "application/cloudevents+avro"}, "unsupported format"},
		{nested(plain.InputLevelsMax + 1), typed("application/json"), "nested too deeply"},
		{nested(10_000), typed(""), "nested too deeply"},
		{structured("1", `"data":`+nested(20_000)), inJSONFormat, "nested too deeply"},
	} {
		r.want(c.want, "POST topics/t", c.body, c.headers...)
	}
	r.want("no topic", "GET topics/t", "")
}

// TestStoredEventsAreRead has events as earlier releases have stored them, and as KAR publishes them.
func TestStoredEventsAreRead(t *testing.T) {
	for _, c := range []struct{ contentType, body, want string }{
		{"", `2`, `"data":2`},
		{"application/json", `{oops`, `"data_base64":"e29vcHM="`},
		{"application/json", nested(10_000), `"data_base64":"W1tb`},
		{"application/xml", `<a/>`, `"data":"<a/>"`},
		{"text/plain; charset=iso-8859-1", "Gr\xfc\xdfe", `"data":"Grüße"`},
		{"text/plain; charset=iso-8859-1", "Grüße", `"data":"Grüße"`},
		{"text/plain; charset=utf-16le", "h\x00i\x00", `"data":"hi"`},
		{"text/plain; charset=klingon", "\xff", `"data_base64":"/w=="`},
		{"", structured("inner", `"time":5`), `"id":"inner"`},
	} {
		e := topic.Event{ContentType: c.contentType, Body: []byte(c.body)}
		if e.Complete(); !strings.Contains(string(e.Structured()), c.want) || !json.Valid(fmt.Appendf(nil, "[[%s]]", e.Structured())) {
			t.Errorf("%s %.40q: got %.200s, want %s in it", c.contentType, c.body, e.Structured(), c.want)
		}
	}
}

func TestEventWithinAnEventReachesAURLAsData(t *testing.T) {
	got := make(chan string, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		events, err := topic.Parse(r.Header, body)
		got <- fmt.Sprint(events[0].Attribute("id"), " ", err)
	}))
	defer receiver.Close()
	r := newRig(t)
	r.want("204", "PUT topics/t/subscriptions/s", `{"url":"`+receiver.URL+`"}`)
	r.want("204", "POST topics/t", structured("outer", `"datacontenttype":"`+topic.TypeStructured+`","data":`+structured("inner", `"data":1`)), inJSONFormat...)
	if id := <-got; id != "outer <nil>" {
		t.Errorf("got %s, want the outer event", id)
	}
}

// letter waits for a dead letter with a text, and returns its id.
func (r *rig) letter(text string) string {
	r.t.Helper()
	r.await(text, "dead-letters")
	_, rest, _ := strings.Cut(r.do("GET dead-letters", ""), `"id":"`)
	id, _, _ := strings.Cut(rest, `"`)
	return id
}

func TestEventWithoutAValidKeyIsADeadLetter(t *testing.T) {
	r := newRig(t)
	for _, subject := range []string{"..", strings.Repeat("k", 1100)} {
		r.want("204", "PUT topics/t/subscriptions/s", `{"kind":"inbox","handler":"take"}`)
		r.want("204", "POST topics/t", "x", binary(subject[:1], "ce-subject", subject)...)
		id := r.letter("the subject names no entity")
		r.want("204", "DELETE topics/t/subscriptions/s", "")
		r.do("POST dead-letters/"+id+"/redeliver", "")
		r.letter("no longer has a subscription")
		r.want("204", "PUT topics/t/subscriptions/s", `{"kind":"inbox","handler":"take"}`)
		r.do("POST dead-letters/"+id+"/redeliver", "")
		r.await(`"`+subject[:1]+`"]`, "entities/inbox/t")
	}
	r.want(`[".","k"]`, "GET entities/inbox/t", "")
	r.want(`"dead_letters":[]`, "GET dead-letters", "")
}

func TestEscapedTextsOfAReplayFitIntoRecords(t *testing.T) {
	fulltest.Slow(t, "sends events of the largest size")
	r := newRig(t)
	for n := range 3 {
		r.want("204", "POST topics/t", strings.Repeat("\x01", topic.BatchBytesMax/2), binary(fmt.Sprint(n))...)
	}
	r.want("204", "PUT topics/t/subscriptions/all?from=0", `{"kind":"inbox","handler":"take"}`)
	r.await(`["0","1","2"]`, "entities/inbox/t")
}

var python = flag.String("python", "", "a Python with the packages cloudevents and standardwebhooks; .ci/cloudevents/run sets it")

func TestOfficialSDKSendsAndReadsEvents(t *testing.T) {
	if *python == "" {
		t.Skip("it needs the SDK from PyPI: run .ci/cloudevents/run")
	}
	r := newRig(t)
	for _, script := range []string{"testdata/sdk.py", "testdata/signed.py"} {
		if output, err := exec.CommandContext(t.Context(), *python, script, r.url).CombinedOutput(); err != nil {
			t.Errorf("%s: %v:\n%s", script, err, output)
		}
	}
}
