package query

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: SQLite reads tables correctly, within limits, and can do nothing else. Method: a table of
// 300 rows that obeys selections. The files survey_*.go test the real tables.

type fixture struct {
	limits
	reads      []survey.Selection
	more       []survey.Table
	parameters map[string]json.RawMessage
}

func newFixture() *fixture {
	f := &fixture{limits: defaults}
	f.time = time.Minute
	return f
}

func (f *fixture) things(_ context.Context, s survey.Selection, yield survey.Yield) *msg.Error {
	f.reads = append(f.reads, s)
	for n := range 300 {
		kind, key := string(rune('a'+n%3)), fmt.Sprint(n/3)
		if (s.Kind == "" || s.Kind == kind) && (s.Key == "" || s.Key == key) && !yield(kind, key, int64(n), fmt.Sprintf(`{"n":%d}`, n)) {
			break
		}
	}
	return nil
}

// ask returns the rows of a query, or its error.
func (f *fixture) ask(text string) string {
	rows, err := f.run(context.Background(), append([]survey.Table{
		{Name: "things", Identity: 2, Columns: "kind key n# state", Rows: f.things},
		{Name: "broken", Identity: 1, Columns: "n#", Rows: func(_ context.Context, _ survey.Selection, yield survey.Yield) *msg.Error {
			yield(int64(1))
			return msg.Errorf(msg.CodeUnavailable, "moved")
		}},
	}, f.more...), text, f.parameters)
	if err != nil {
		return err.Code + ": " + err.Message
	}
	return strings.TrimSuffix(fmt.Sprintf("%s %v", rows.Rows, rows.Truncated), " false")
}

func (f *fixture) want(t *testing.T, text, prefix string) {
	t.Helper()
	if got := f.ask(text); !strings.HasPrefix(got, prefix) {
		t.Errorf("%s: got %.200s, want %s", text, got, prefix)
	}
}

func TestQueriesReturnTheirRows(t *testing.T) {
	var all sync.WaitGroup // more than there are slots
	for text, want := range map[string]string{
		"select sum(state->>'n') from things; -- all":       "[[44850]]",
		"/* ; */ SELECT ';''', 1.5, NULL, x'ff', 1e999, ''": `[[";'" 1.5 null "/w==" "+Inf" ""]]`,
		"SELECT n FROM things WHERE n < 3 ORDER BY n DESC":  "[[2] [1] [0]]",
		"SELECT n FROM things LIMIT 2 OFFSET 5":             "[[5] [6]]",
		"SELECT n FROM things WHERE kind = 'z'":             "[]",
		"SELECT count(*) FROM pragma_table_info('things')":  "[[4]]",
		"SELECT nothing_ FROM things":                       "invalid_argument: invalid SQL: no such column: nothing_",
		"SELECT * FROM holdfast":                            "invalid_argument",
		"SELECT count(*) FROM broken":                       "unavailable: moved",
	} {
		all.Go(func() { newFixture().want(t, text, want) })
	}
	all.Wait()
}

// TestSelectionsAndIndexesChangeNoResult compares the virtual table with SQLite's own copy of it.
func TestSelectionsAndIndexesChangeNoResult(t *testing.T) {
	for _, from := range []string{
		"things a WHERE kind = 'b' AND key = '7'",
		"things a WHERE key = 7",
		"things a WHERE kind = 'B' COLLATE NOCASE",
		"things a WHERE key IN ('1', '2', '3', '4', 5, NULL)",
		"things a WHERE kind = 'a' OR key = '7'",
		"things a JOIN things b ON a.key = b.key AND b.kind = 'c'",
		"things a JOIN things b ON b.key = a.n",
		"things b RIGHT JOIN things a ON a.key = b.key AND b.n < 9",
		"things a WHERE EXISTS (SELECT 1 FROM things b WHERE b.state = a.state AND b.n > 9)",
	} {
		f, text := newFixture(), "SELECT count(*), sum(a.n) FROM "+from
		want := newFixture().ask("WITH things AS MATERIALIZED (SELECT * FROM main.things) " + text)
		got := f.ask(text)
		scans := slices.DeleteFunc(f.reads, func(s survey.Selection) bool { return s.Kind != "" && s.Key != "" })
		if got != want || !strings.HasPrefix(got, "[[") || len(scans) > 5 || len(f.reads) > 5+lookupsMax {
			t.Errorf("%s: got %s in %d reads and %d scans, want %s in at most 5 scans", text, got, len(f.reads), len(scans), want)
		}
	}
}

func TestTableIsAskedOnlyForWhatTheQueryNeeds(t *testing.T) {
	for _, c := range [][3]string{
		{"key = '7' AND kind = 'b'", "[[22]]", "[{b 7 [kind key n]}]"},
		{"key IN ('1', '2', '3') AND kind = 'a'", "[[3] [6] [9]]", "[{a 1 [kind key n]} {a 2 [kind key n]} {a 3 [kind key n]}]"},
		{"key = '7' || char(0)", "[]", "[{ 7\x00 [key n]}]"},
		{`state IN ('{"n":1}', '{"n":2}')`, "[[1] [2]]", "[{  [n state]}]"}, // at one moment
	} {
		f := newFixture()
		f.want(t, "SELECT n FROM things WHERE "+c[0], c[1])
		var reads []string
		for _, s := range f.reads {
			reads = append(reads, fmt.Sprintf("{%s %s %s}", s.Kind, s.Key, s.Columns))
		}
		if got := fmt.Sprint(reads); got != c[2] {
			t.Errorf("%s: got %q, want %q", c[0], got, c[2])
		}
	}
}

func TestParametersStayValues(t *testing.T) {
	for _, c := range [][3]string{
		{"SELECT ?, ?, ?1, ?, ?, ?, ?", `{"1":"a'); --\u0000b","2":9007199254740993,"3":1.5,"4":true,"5":null,"6":[1]}`, `[["a'); --\u0000b" 9007199254740993 "a'); --\u0000b" 1.5 1 null "[1]"]]`},
		{"SELECT n, ':a ?' FROM things WHERE key = :a AND kind = :A /* :b */ LIMIT :n;", `{"a":"7","A":"b","n":5}`, `[[22 ":a ?"]]`},
		{"SELECT sum(n) FROM things WHERE n IN (SELECT value FROM json_each(:all))", `{"all":[1,20]}`, "[[21]]"},
		{"SELECT count(*) FROM things WHERE key = ?", `{"1":"7' OR '' = '"}`, "[[0]]"},
		{"SELECT ?, ?", `{"1":1}`, "invalid_argument: invalid SQL: the parameter ?2 has no value"},
		{"SELECT ':a'", `{"a":1}`, `invalid_argument: invalid SQL: the query has no parameter "a"`},
		{"SELECT :a", `{"a":9223372036854775808}`, "invalid_argument: invalid SQL: the parameter :a is 9223372036854775808"},
		{"SELECT @a", `{"a":1}`, "invalid_argument: invalid SQL: @ begins a parameter"},
		{"SELECT :a(') ; SELECT 2 --')", `{"a":1}`, `invalid_argument: invalid SQL: near "("`},
	} {
		f := newFixture()
		json.Unmarshal([]byte(c[1]), &f.parameters)
		f.want(t, c[0], c[2])
	}
}

func TestQueriesChangeNothingAndOpenNoFile(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, text := range []string{
		"DELETE FROM things", "DROP TABLE things", "CREATE TABLE t(a)", "ATTACH 'f' AS f", "VACUUM INTO 'f'", "PRAGMA hard_heap_limit=1", "-- nothing",
		"EXPLAIN PRAGMA hard_heap_limit=1", "WITH a AS (SELECT 1) DELETE FROM things", "WITH a AS (SELECT 1) INSERT INTO things(n) VALUES (1)",
		"SELECT 1; ATTACH 'f' AS f", "SELECT 1)) SELECT 1; VACUUM INTO 'f'; --", "SELECT $a(') ; ATTACH 'f' AS f --')", "SELECT 1\x00; VACUUM INTO 'f'",
		"SELECT 1 -- '\n; ATTACH 'f' AS f --'", "SELECT load_extension('f')", "SELECT writefile('f', 'a')", "SELECT readfile('/etc/passwd')",
		"SELECT * FROM pragma_hard_heap_limit(1)", "SELECT * FROM pragma_temp_store_directory('.')",
	} {
		newFixture().want(t, text, "invalid_argument")
	}
	if files, err := os.ReadDir("."); len(files) > 0 || err != nil {
		t.Errorf("got the files %v and %v, want none", files, err)
	}
}

const endless = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n+1 FROM r) "

func TestQueriesStayWithinTheirLimits(t *testing.T) {
	f := newFixture()
	f.rows, f.answerBytes, f.heapBytes, f.joinBytes = 3, 20, 4<<20, 1000
	f.want(t, endless+"SELECT n FROM r", "[[1] [2] [3]] true")
	f.want(t, endless+"SELECT 'ten letters' FROM r", `[["ten letters"]] true`)
	f.want(t, endless+"SELECT hex(zeroblob(9999)) || n FROM (SELECT n FROM r LIMIT 1000) GROUP BY 1", "unprocessable: the running queries need")
	f.want(t, "SELECT count(*) FROM things a JOIN things b USING (key)", "unprocessable: joining things")
	newFixture().want(t, "SELECT length(hex(zeroblob(3000000)))", "[[6000000]]")
}

// TestEndlessQueryEndsAndFreesItsSlot lets the time end before, around and after the first row.
func TestEndlessQueryEndsAndFreesItsSlot(t *testing.T) {
	f := newFixture()
	for f.time = 50 * time.Microsecond; f.time < 20*time.Millisecond; f.time += f.time / 4 {
		f.want(t, endless+"SELECT n FROM r WHERE n = 1", "deadline_exceeded")
	}
	for range queriesMax {
		s := <-slots()
		defer func() { slots() <- s }()
	}
}

func TestOnlyAColumnWithAlternativesLosesItsIndex(t *testing.T) {
	for text, want := range map[string]bool{
		`"state" in ('a', 'b')`: true, "state = 'a' or\nstate = 'b'": true, "a.state = b.state where key in ('a') or n = 1": false,
	} {
		if hasAlternatives(text, "state") != want {
			t.Errorf("%s: want %t", text, want)
		}
	}
}
