package spelling

import (
	"log/slog"
	"strconv"
)

// The types of this file are values of flags, for the packages flag and pflag.

// Folded is a word that the process itself compares, in lower case. A server folds the words that it gets.
type Folded string

// NewFolded sets a variable to its default, and returns it as the value of a flag.
func NewFolded(word *string, initial string) *Folded {
	*word = initial
	return (*Folded)(word)
}

// Set implements flag.Value.
func (f *Folded) Set(text string) error {
	word := Fold(text)
	if word == "" && text != "" { // it would pass for an absent flag
		return ErrEmpty
	}
	*f = Folded(word)
	return nil
}

// String implements flag.Value.
func (f *Folded) String() string { return string(*f) }

// Get implements flag.Getter.
func (f *Folded) Get() any { return string(*f) }

// Type implements pflag.Value.
func (*Folded) Type() string { return "string" }

// Bytes is a size, or any integer such as -1.
type Bytes int64

// NewBytes sets a variable to its default, and returns it as the value of a flag.
func NewBytes(bytes *int64, initial int64) *Bytes {
	*bytes = initial
	return (*Bytes)(bytes)
}

// Set implements flag.Value.
func (b *Bytes) Set(text string) error {
	n, err := strconv.ParseInt(text, 0, 64)
	if err != nil {
		n, err = Size(text)
	}
	*b = Bytes(n)
	return err
}

// String implements flag.Value.
func (b *Bytes) String() string { return strconv.FormatInt(int64(*b), 10) }

// Get implements flag.Getter.
func (b *Bytes) Get() any { return int64(*b) }

// Type implements pflag.Value.
func (*Bytes) Type() string { return "size" }

// Level is the level of a log.
type Level slog.Level

// NewLevel sets a variable to slog.LevelInfo, and returns it as the value of a flag.
func NewLevel(level *slog.Level) *Level {
	*level = slog.LevelInfo
	return (*Level)(level)
}

// Set implements flag.Value.
func (l *Level) Set(text string) error {
	level := (*slog.Level)(l)
	if level.UnmarshalText([]byte(text)) == nil { // such as INFO+2
		return nil
	}
	word, err := Word(text, "debug", "info", "warn", "error")
	if err != nil {
		return err
	}
	return level.UnmarshalText([]byte(word))
}

// String implements flag.Value.
func (l *Level) String() string { return slog.Level(*l).String() }

// Get implements flag.Getter.
func (l *Level) Get() any { return (*slog.Level)(l) }

// Type implements pflag.Value.
func (*Level) Type() string { return "level" }
