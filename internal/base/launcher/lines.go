package launcher

import "bufio"

// lineMax is the length in bytes at which Lines breaks a line.
const lineMax = 64 << 10

// Lines is an io.Writer that calls a function for each line, without its end.
// The function must not keep the line.
type Lines struct {
	each func(line []byte)
	rest []byte
}

// EachLine returns a writer that calls a function for each line.
func EachLine(each func(line []byte)) *Lines { return &Lines{each: each} }

// Write implements io.Writer.
func (l *Lines) Write(b []byte) (int, error) {
	l.rest = append(l.rest, b...)
	done := 0
	for {
		advance, line, _ := bufio.ScanLines(l.rest[done:], false)
		if advance == 0 && len(l.rest)-done > lineMax {
			advance, line = lineMax, l.rest[done:done+lineMax]
		}
		if advance == 0 {
			l.rest = append(l.rest[:0], l.rest[done:]...)
			return len(b), nil
		}
		l.each(line)
		done += advance
	}
}

// end passes on a last line that has no end.
func (l *Lines) end() {
	if len(l.rest) > 0 {
		l.each(l.rest)
		l.rest = nil
	}
}
