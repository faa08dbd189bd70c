package karcli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
)

// Namespace is the variable whose value, with a dot, goes before the name of -app.
const Namespace = "HOLDFAST_KAR_NAMESPACE"

// FlagsOfRun returns the names of the flags in arguments for the command run, or their first mistake.
// It reads no file.
func FlagsOfRun(arguments []string) (names []string, err error) {
	s := &settings{process: Process{Getenv: func(string) string { return "" }}, set: flag.NewFlagSet("run", flag.ContinueOnError), ignored: map[string]bool{}}
	s.set.SetOutput(io.Discard)
	s.globalFlags()
	runFlags(s)
	spelling.Flags(s.set)
	s.refuseEmptyFlags()
	if err := s.set.Parse(arguments); err != nil {
		return nil, err
	}
	if s.set.NArg() > 0 || slices.Contains(arguments, "--") {
		return nil, fmt.Errorf("%.100q is not a flag", cmp.Or(s.set.Arg(0), "--"))
	}
	s.set.Visit(func(f *flag.Flag) { names = append(names, f.Name) })
	return names, s.access.Validate()
}

// install copies this program, which an image without a shell cannot do in another way.
func install(_ context.Context, s *settings) int {
	if s.set.NArg() != 1 || filepath.Base(s.set.Arg(0)) != "kar" {
		return s.usageError("want the path of one file with the name kar, such as /usr/local/bin/kar")
	}
	if err := copyProgram(s.set.Arg(0)); err != nil {
		return s.fail("kar: install %s: %v", s.set.Arg(0), err)
	}
	return 0
}

// copyProgram never leaves a part of the program at the path, and can replace one that runs.
func copyProgram(path string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	from, err := os.Open(program)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.CreateTemp(filepath.Dir(path), ".kar")
	if err != nil {
		return err
	}
	defer os.Remove(to.Name())
	_, err = io.Copy(to, from)
	if err = errors.Join(err, to.Chmod(0o755), to.Close()); err != nil {
		return err
	}
	return os.Rename(to.Name(), path)
}
