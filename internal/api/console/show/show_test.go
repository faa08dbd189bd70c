package show

import (
	"strings"
	"testing"
	"time"
)

func TestFormats(t *testing.T) {
	for _, c := range [][2]string{
		{Number(-123), "-123"},
		{Number(uint64(1234567)), "1\u202f234\u202f567"},
		{Count(1, "run", "runs"), "1 run"},
		{Bytes(1_540_000), "1.5 MB"},
		{Duration(230 * time.Microsecond), "0.2 ms"},
		{Duration(203 * time.Second), "3 min 23 s"},
		{Duration(2 * time.Hour), "2 h"},
		{Duration(130 * time.Minute), "2 h 10 min"},
		{ID(strings.Repeat("ä", 100)), strings.Repeat("ä", 16) + "…8c8b90…" + strings.Repeat("ä", 16)},
		{Error("rejected", "rejected").String(), "rejected"},
		{Error("sold_out", "sold out").String(), "sold_out"},
		{Error("sold_out", "sold_out: no rope").String(), "sold_out: no rope"},
		{Error("sold_out", "no rope").String(), "sold_out: no rope"},
		{Error("failed", "no answer").String(), "no answer"},
		{Error("failed", "").String(), "failed"},
		{Version("unknown") + Version("(devel)") + Version("v1"), "v1"},
		{Rule("every 25h0m30.5s"), "every 1 d 1 h 30 s 500 ms"},
		{string(Long(2, "<b>")), `<details class="long"><summary><span>&lt;b…</span></summary>&lt;b&gt;</details>`},
		{Cut(2, "äöü"), "äö…"},
		{Quote("a'; rm"), `'a'\''; rm'`},
		{Brief([]byte(`"\\u003c \u003c"`)), `"\\u003c <"`},
		{string(Value([]byte(`{"<b>":9007199254740993,"a":["<i>"]}`))),
			`<div><b>&lt;b&gt;:</b> 9007199254740993</div><details open><summary><b>a:</b> 1 entry</summary><div><b>0:</b> &#34;&lt;i&gt;&#34;</div></details>`},
	} {
		if c[0] != c[1] {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

func TestLargeValueIsShortenedAndMarked(t *testing.T) {
	inner := "[" + strings.Repeat("1,", 200) + "1]"
	got := string(Value([]byte("[" + strings.Repeat(inner+",", 200) + "1]")))
	if lines := strings.Count(got, "<div>"); lines > linesMax || !strings.Contains(got, "and 101 more") {
		t.Errorf("got %d lines, want at most %d and a mark", lines, linesMax)
	}
}
