package readerr

import (
	"runtime"
	"testing"
	"time"
)

type failure struct{ text string }

var declared = &failure{"declared"}

func TestMarkBelongsToOneErrorAndEndsWithIt(t *testing.T) {
	read, change := &failure{"timeout"}, &failure{"timeout"}
	Set(read)
	Set(read)
	if !IsSet(read) || IsSet(change) || IsSet(declared) {
		t.Errorf("got the marks %v, %v and %v, want only the first", IsSet(read), IsSet(change), IsSet(declared))
	}

	deadline := time.Now().Add(time.Minute)
	for isEmpty := false; !isEmpty; {
		if time.Now().After(deadline) {
			t.Fatal("the mark outlives its error")
		}
		runtime.GC()
		isEmpty = true
		for range marked.Range {
			isEmpty = false
		}
	}
}
