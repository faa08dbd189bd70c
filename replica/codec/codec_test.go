package codec

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

type sample struct {
	Yes    bool
	Signed int8
	Number uint16
	Share  float64
	Text   string
	Data   []byte
	Hash   [2]byte
	Pair   [2]int
	List   []sample
	Map    map[string]int
	Next   *sample
}

var full = sample{true, -2, 300, 0.5, "a", []byte("b"), [2]byte{1, 2}, [2]int{3, 4}, []sample{{}}, map[string]int{"y": 2, "x": 1}, &sample{}}

func convert[To any](t testing.TB, from any) (to To, err error) {
	t.Helper()
	b, err := Encode(from)
	if err != nil {
		t.Fatal(err)
	}
	err = Decode(b, &to)
	return to, err
}

func TestBytesOfTheFirstVersionDoNotChange(t *testing.T) {
	const zero = "0f000000000000020000020000000000"
	const want = "40" + "0103ac02" + "80808080808080f03f" + "01610162" + "020102020608" + "01" + zero + "02017802017904" + "01" + zero
	if got, err := Encode(full); fmt.Sprintf("%x", got) != want {
		t.Errorf("got %x, %v, want %s", got, err, want)
	}
}

func TestDecodeInvertsEncode(t *testing.T) {
	type value struct {
		Samples []sample
		Time    time.Time
	}
	want := value{[]sample{{Text: strings.Repeat("long", 5000)}, full}, time.Unix(5, 0).UTC()}
	if got, err := convert[value](t, want); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestDecodedValueDoesNotKeepItsInput(t *testing.T) {
	var got []byte
	input := []byte{1, 'a'}
	err := Decode(input, &got)
	if clear(input); string(got) != "a" || err != nil {
		t.Errorf("got %q, %v; want a copy", got, err)
	}
}

func TestStructsMayGainFields(t *testing.T) {
	type old struct{ Yes bool }
	if got, err := convert[[]old](t, []sample{full, full}); fmt.Sprint(got) != "[{true} {true}]" {
		t.Errorf("new to old: got %v, %v", got, err)
	}
	if got, err := convert[[]sample](t, []old{{true}, {}}); !reflect.DeepEqual(got, []sample{{Yes: true}, {}}) {
		t.Errorf("old to new: got %v, %v", got, err)
	}
}

func TestErrorsNameTheirCause(t *testing.T) {
	cycle := &sample{}
	cycle.Next = cycle
	_, deep := Encode(cycle)
	_, large := convert[int8](t, 300)
	_, bomb := convert[[]struct{ A [1 << 20]byte }](t, make([]struct{}, 2000))
	for want, err := range map[string]error{
		"field hidden": Check[[]struct{ hidden int }](), "not plain data": Check[map[int]any](), "too deeply": deep,
		"out of range": large, "1 GiB": bomb, "bytes follow": Decode([]byte{1, 1}, new(int)), "too early": Decode([]byte{9}, new(string)),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTextShowsFieldsWithoutAddresses(t *testing.T) {
	type vote[T any] struct {
		Value *T
		Data  []byte
		Seen  map[int]bool
	}
	const want = `vote[Duration]{Value:1s Data:"a" Seen:map[1:true 2:false]}`
	if got := Text(vote[time.Duration]{new(time.Second), []byte("a"), map[int]bool{2: false, 1: true}}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzDecode(f *testing.F) {
	seed, _ := Encode(full)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		var first, second sample
		if Decode(b, &first) != nil {
			return
		}
		want, err := Encode(first)
		if err != nil { // the absent fields are one level too deep
			return
		}
		err = Decode(want, &second)
		if got, _ := Encode(second); err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %x, %v, want %x", got, err, want)
		}
	})
}
