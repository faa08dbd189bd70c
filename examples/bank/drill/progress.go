package drill

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"
)

// progress writes the progress line. On a terminal it rewrites the line in place, elsewhere
// it writes a line for each stage.
type progress struct {
	mu       sync.Mutex
	to       io.Writer
	terminal bool
	began    time.Time
	stage    string
}

func newProgress(to io.Writer) *progress {
	return &progress{to: to, terminal: isTerminal(to), began: time.Now()}
}

func isTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// clearLine moves the cursor to the start of the line and clears the line.
const clearLine = "\r\x1b[K"

// say shows a stage and its counts.
func (p *progress) say(stage, format string, arguments ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed := stage != p.stage
	p.stage = stage
	line := fmt.Sprintf("drill: %4.1fs %s", time.Since(p.began).Seconds(), stage)
	if detail := fmt.Sprintf(format, arguments...); detail != "" {
		line += ": " + detail
	}
	switch {
	case p.terminal:
		fmt.Fprint(p.to, clearLine+line)
	case changed:
		fmt.Fprintln(p.to, line)
	}
}

// note writes a line that stays, even on a terminal.
func (p *progress) note(format string, arguments ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terminal {
		fmt.Fprint(p.to, clearLine)
	}
	fmt.Fprintf(p.to, format+"\n", arguments...)
}

// end removes the line.
func (p *progress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terminal && p.stage != "" {
		fmt.Fprint(p.to, clearLine)
	}
}
