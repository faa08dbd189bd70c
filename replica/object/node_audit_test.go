//go:build linux || darwin || windows

package object

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net/netip"
	"net/url"
	"slices"
	"sort"
	"strings"
	"sync"
	"testing"
	"time"
	_ "time/tzdata" // for machines without zones

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

type (
	stamped struct {
		time.Time
		Note string
	}
	onlyEmbeds   struct{ time.Time }
	embedsFaulty struct{ stamped }
	halfOwn      stamped

	// boxed embeds a marshaler, and declares both methods.
	boxed[T any] struct {
		time.Time
		Content T
	}

	// bigInt is the wrapper of the guide.
	bigInt struct{ big.Int }

	// optional cannot read its zero value, as uuid.NullUUID cannot.
	optional  struct{ valid bool }
	forgetful struct{ n byte }
	// counting counts the calls of MarshalBinary behind a pointer.
	counting struct {
		size  int
		calls *int
	}
	// lazySet drops its duplicates only when it is read, as a sketch merges its buffer.
	lazySet struct{ items []byte }
	// decimal reads its zero value back in another form, as decimal.Decimal does.
	decimal   struct{ digits *big.Int }
	unordered map[byte]bool

	account struct{ Balance int }
	family  struct {
		Parent   *family
		Children []*family
	}
)

func (halfOwn) MarshalBinary() ([]byte, error) { return nil, nil }

func (b boxed[T]) MarshalBinary() ([]byte, error)     { return json.Marshal(b.Content) }
func (b *boxed[T]) UnmarshalBinary(data []byte) error { return json.Unmarshal(data, &b.Content) }

func (b *bigInt) MarshalBinary() ([]byte, error)    { return b.GobEncode() }
func (b *bigInt) UnmarshalBinary(data []byte) error { return b.GobDecode(data) }

func (o optional) MarshalBinary() ([]byte, error) {
	if o.valid {
		return []byte{1}, nil
	}
	return nil, nil
}

func (o *optional) UnmarshalBinary(data []byte) error {
	if o.valid = len(data) == 1; !o.valid {
		return errors.New("secret")
	}
	return nil
}

func (f forgetful) MarshalBinary() ([]byte, error) { return []byte{f.n}, nil }
func (*forgetful) UnmarshalBinary([]byte) error    { return nil }

func (c *counting) MarshalBinary() ([]byte, error) {
	if c.calls != nil {
		*c.calls++
	}
	return make([]byte, c.size), nil
}

func (c *counting) UnmarshalBinary(data []byte) error {
	c.size = len(data)
	return nil
}

func (s *lazySet) MarshalBinary() ([]byte, error) {
	slices.Sort(s.items)
	s.items = slices.Compact(s.items)
	return s.items, nil
}

func (s *lazySet) UnmarshalBinary(data []byte) error {
	s.items = slices.Clone(data)
	return nil
}

func (d decimal) MarshalBinary() ([]byte, error) { return d.digits.GobEncode() }

func (d *decimal) UnmarshalBinary(data []byte) error {
	d.digits = new(big.Int)
	return d.digits.GobDecode(data)
}

func (u unordered) MarshalBinary() (data []byte, err error) {
	for key := range u {
		data = append(data, key)
	}
	return data, nil
}

func (u *unordered) UnmarshalBinary(data []byte) error {
	*u = unordered{}
	for _, key := range data {
		(*u)[key] = true
	}
	return nil
}

// errorLog keeps the warnings and errors of a logger as lines.
type errorLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *errorLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

func (l *errorLog) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.lines)
}

func (l *errorLog) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// audited returns the log of several audits of the value behind a pointer.
func audited(value any, snapshotBytes int) []string {
	var log errorLog
	a := newAuditor(log.logger())
	for range 3 {
		a.isStale, a.next = true, time.Time{}
		a.auditIfDue(value, snapshotBytes)
	}
	return log.all()
}

func inZone(t *testing.T, name string) time.Time {
	zone, err := time.LoadLocation(name)
	noError(t, err)
	return time.Date(2027, 1, 4, 12, 0, 0, 0, zone)
}

// inUnknownZone returns a time in a zone with two offsets, whose name no machine can load.
func inUnknownZone(t *testing.T) time.Time {
	// A file of RFC 8536 with one transition, two offsets and two bytes of names.
	data := append([]byte("TZif"), make([]byte, 28)...)
	for _, number := range []uint32{1, 2, 2, 1_000_000_000} {
		data = binary.BigEndian.AppendUint32(data, number)
	}
	data = append(data, "\x01"+"\x00\x00\x00\x00\x00\x00"+"\x00\x00\x0e\x10\x00\x00"+"X\x00"...)

	zone, err := time.LoadLocationFromTZData("Nowhere/Land", data)
	noError(t, err)
	return time.Date(2027, 1, 4, 12, 0, 0, 0, zone)
}

func startError[V, C, R any](t *testing.T) error {
	nothing := func(*V, C) (result R) { return result }
	n, err := Start(networks(t, 1)[0], quick, nothing, nothing)
	if err != nil {
		return err
	}
	return n.Close()
}

func TestStartRefusesHiddenFields(t *testing.T) {
	wantRefusal(t, startError[struct{ Log map[int][]*stamped }, int, int](t), "value.Log[*][*].Note would be lost")
	wantRefusal(t, startError[int, embedsFaulty, int](t), "command.stamped.Note would be lost")
	wantRefusal(t, startError[int, int, map[halfOwn]int](t), "result[key].Note would be lost")
	wantRefusal(t, startError[struct {
		netip.Addr
		Port int
	}, int, int](t), "give the embedded field a name")

	noError(t, startError[struct {
		Only   onlyEmbeds
		Own    boxed[string]
		Big    bigInt
		Family family
		Named  time.Time
	}, int, int](t))
}

func TestAuditLogsEachCauseOnce(t *testing.T) {
	list, set := []account{{}, {}, {}}, unordered{1: true}
	berlin := inZone(t, "Europe/Berlin")

	for _, test := range []struct {
		value any
		flaw  flaw
		path  string
	}{
		{&struct {
			A []account
			B map[string]*account
		}{list, map[string]*account{"secret": &list[1]}}, flawOverlap, "path=value.B[*] type=*object.account other=value.A "},
		{&struct{ A, B []account }{list[:2], list[1:]}, flawOverlap, "path=value.B "},
		{&struct{ A, B []account }{list[:2], list}, flawOverlap, "path=value.B "},
		{&struct{ A, B unordered }{set, set}, flawOverlap, "path=value.B "},
		{&struct {
			All  []account
			Best *int
		}{list, &list[2].Balance}, flawOverlap, "path=value.Best "},
		{&[]onlyEmbeds{{berlin}, {inZone(t, "America/Denver")}}, flawZone, "path=value[*] "},
		{&[]time.Time{inUnknownZone(t)}, flawZone, "path=value[*] "},
		{&map[onlyEmbeds]int{{berlin}: 1}, flawZone, "path=value[key] "},
		{&map[struct{ Day time.Time }]int{{berlin}: 1}, flawZonedKey, "path=value[key].Day "},
		{&struct{ ID [1]optional }{}, flawUnreadable, "path=value.ID[*] "},
		{&struct{ F forgetful }{forgetful{1}}, flawAltered, "path=value.F "},
		{&struct{ *time.Time }{}, flawUnwritable, "path=value "},
		{&struct {
			Large []*account
			ID    optional
		}{Large: make([]*account, 10*visitsMax)}, flawUnreadable, "path=value.ID "},
	} {
		lines := audited(test.value, 0)
		if len(lines) != 1 || !strings.Contains(lines[0], test.flaw.problem) || !strings.Contains(lines[0], test.path) ||
			strings.Contains(lines[0], "secret") {
			t.Errorf("%T: got %q, want one line with %q and %q", test.value, lines, test.path, test.flaw.problem)
		}
	}
}

func TestAuditIsQuietForHealthyValues(t *testing.T) {
	text, list, nothing := strings.Repeat("x", 9), []int{1, 2, 3}, &struct{}{}
	now, berlin := time.Now(), inZone(t, "Europe/Berlin")
	shared, table := &account{}, map[string]int{}
	parent := &family{}
	parent.Children = []*family{{Parent: parent}, {Parent: parent}}
	type loop map[string]loop
	ring := loop{}
	ring["self"] = ring

	for _, value := range []any{
		&[]*account{shared, shared},
		&[]map[string]int{table, table},
		&struct {
			A []int
			B sort.IntSlice
		}{list, list},
		parent,
		&ring,
		&map[*time.Time]time.Time{&berlin: berlin},
		&map[time.Time]int{now.UTC(): 1},
		&[][]int{list[:0], list[:0], list[:1], list[1:], {}, {}, nil},
		&[]*struct{}{nothing, nothing},
		&[][]struct{}{make([]struct{}, 2), make([]struct{}, 2)},
		&[]string{text, text, text[1:]},
		&[]map[int]int{{}, {}, nil},
		&[]time.Time{{}, now, now, now.UTC(), now.In(time.FixedZone("X", 3600)), inZone(t, "Etc/GMT+5"), inZone(t, "Etc/UTC")},
		&[]boxed[[]int]{{Content: list}, {Content: list}},
		&[]bigInt{{}, {*big.NewInt(-7)}},
		&[]decimal{{}, {big.NewInt(0)}, {big.NewInt(-7)}},
		&[]url.URL{{}, {Scheme: "https", Host: "example.com", Path: "/a b"}},
		&[]netip.Addr{{}, netip.IPv6Loopback(), netip.IPv6Loopback()},
		&unordered{1: true, 2: true, 3: true, 4: false},
		&optional{valid: true},
		&family{Children: []*family{{}, {Children: []*family{{}}}}},
	} {
		if lines := audited(value, 0); len(lines) > 0 {
			t.Errorf("%T: got %q, want nothing", value, lines)
		}
	}
}

func TestAuditOnlyWarnsOfWhatMayBeHarmless(t *testing.T) {
	roles := []string{"reader", "writer"}
	for level, values := range map[string][]any{
		"level=WARN":  {&[][]string{roles, roles[:1]}, &forgetful{1}},
		"level=ERROR": {&optional{}, &struct{ *time.Time }{}},
	} {
		for _, value := range values {
			if lines := audited(value, 0); len(lines) != 1 || !strings.Contains(lines[0], level) {
				t.Errorf("%T: got %q, want one line with %s", value, lines, level)
			}
		}
	}
}

// A shallow copy would share the items with the set, but not their number.
func TestAuditKeepsAValueThatTidiesItself(t *testing.T) {
	value := []*lazySet{{items: []byte{2, 1, 2}}}

	lines := audited(&value, 0)

	items, err := value[0].MarshalBinary()
	noError(t, err)
	if !slices.Equal(items, []byte{1, 2}) || len(lines) > 0 {
		t.Errorf("got the items %v and the log %q, want [1 2] and nothing", items, lines)
	}
}

func TestAuditIsBounded(t *testing.T) {
	for _, test := range []struct {
		name                                 string
		count, size, snapshotBytes, min, max int
	}{
		{"many elements", 10 * visitsMax, 0, 0, 3, 3 * visitsMax / marshalVisits},
		{"a large marshaler", 5, marshaledBytesMax + 1, 0, 1, 1},
		{"a large snapshot", 5, 0, smallSnapshotBytes + 1, 0, 0},
	} {
		var calls int
		element := counting{size: test.size, calls: &calls}
		value := slices.Repeat([]counting{element}, test.count)

		audited(&value, test.snapshotBytes)

		if calls < test.min || calls > test.max {
			t.Errorf("%s: got %d calls, want %d to %d", test.name, calls, test.min, test.max)
		}
		if slices.ContainsFunc(value, func(c counting) bool { return c != element }) {
			t.Errorf("%s: the audit has changed the value", test.name)
		}
	}
}

// TestNodeLogsAFlawAndGoesOn puts the command into a pause, so that no later command sets off the audit.
func TestNodeLogsAFlawAndGoesOn(t *testing.T) {
	var log errorLog
	network := networks(t, 1)[0]
	network.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
	count := func(list *[]optional, _ bool) int { return len(*list) }
	n := start(t, network, quick, func(list *[]optional, valid bool) int {
		*list = append(*list, optional{valid})
		return len(*list)
	}, count)
	pauseUntil := func(next time.Time) {
		inspect(t, n, func(d *desk[[]optional, bool, int]) bool {
			d.auditor.next = next
			return true
		})
	}

	pauseUntil(time.Now().Add(time.Hour))
	wantResult(t, n.Do, false, 1)
	if lines := log.all(); len(lines) > 0 {
		t.Fatalf("got %q during the pause", lines)
	}

	pauseUntil(time.Time{})
	livetest.Eventually(t, "the error", func() bool { return len(log.all()) == 1 })
	wantResult(t, n.Do, true, 2)
}

func BenchmarkAudit(b *testing.B) {
	type entry struct {
		Tags []string
		At   time.Time
	}
	for _, size := range []int{10, 1_000_000} {
		value := map[int]*entry{}
		for key := range size {
			value[key] = &entry{Tags: []string{"a"}}
		}
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			a := newAuditor(slog.New(slog.DiscardHandler))
			for b.Loop() {
				a.isStale, a.next = true, time.Time{}
				a.auditIfDue(&value, 0)
			}
		})
	}
}
