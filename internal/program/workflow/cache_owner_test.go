package workflow

import "testing"

func TestTakenRunHasOneOwnerAndLeavesNoName(t *testing.T) {
	r := New(Config{})
	c, abandoned, next := &r.hot, new(run), new(run)
	next.cursor.EndEntry()
	c.put(abandoned)
	if c.takeRun(next.target) != abandoned || c.takeRun(next.target) != nil || len(c.drain()) > 0 {
		t.Fatal("the run was not handed out exactly once")
	}
	if kept, evicted := c.put(next); !kept || len(evicted) > 0 {
		t.Fatalf("beside a taken run: got kept %v and %d evicted, want true and none", kept, len(evicted))
	}
	if kept, _ := c.put(abandoned); kept {
		t.Fatal("an earlier state has replaced a later one")
	}
	r.unwind(abandoned)
	if c.takeRun(next.target) != next {
		t.Fatal("the end of the earlier state has removed the later one")
	}
	r.unwind(next)
	if len(c.of) != 0 || c.short.bytes != 0 {
		t.Errorf("got %d names and %d bytes, want none", len(c.of), c.short.bytes)
	}
}
