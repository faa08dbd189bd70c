package main

import (
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	keyVariable = "OPENAI_API_KEY"
	fakePause   = 80 * time.Millisecond // slow enough to watch, and to stop
)

// modelOfFlags returns the model that the command line names. It removes its flags from os.Args,
// because server.Main refuses flags that it does not know.
func modelOfFlags() model {
	api := openAI{key: os.Getenv(keyVariable)}
	set := flag.NewFlagSet(os.Args[0], flag.ExitOnError)
	set.StringVar(&api.url, "model-url", "", "base `URL` of an OpenAI-compatible API, with its key in "+keyVariable+" (default a fake model)")
	set.StringVar(&api.name, "model", "", "`name` of the model at --model-url")
	own, others := splitFlags(set, os.Args)
	_ = set.Parse(own) // it exits after an error
	os.Args = others
	if len(others) > 1 && others[1] == "help" || slices.Contains(others, "--help") || slices.Contains(others, "-h") {
		fmt.Println("Flags of the agent:")
		set.SetOutput(os.Stdout)
		set.PrintDefaults()
		fmt.Println()
	}
	if len(own) == 0 {
		return fakeModel(fakePause)
	}
	if err := checkFlags(api); err != nil {
		fmt.Fprintln(os.Stderr, "agent:", err)
		os.Exit(2)
	}
	return api.complete
}

// splitFlags separates the flags of a set, which all have a value, from the other arguments.
func splitFlags(set *flag.FlagSet, arguments []string) (own, others []string) {
	for i := 0; i < len(arguments); i++ {
		name, _, hasValue := strings.Cut(arguments[i], "=")
		if !strings.HasPrefix(name, "-") || set.Lookup(strings.TrimLeft(name, "-")) == nil {
			others = append(others, arguments[i])
			continue
		}
		own = append(own, arguments[i])
		if !hasValue && i+1 < len(arguments) {
			i++
			own = append(own, arguments[i])
		}
	}
	return own, others
}

func checkFlags(api openAI) error {
	if u, err := url.Parse(api.url); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return fmt.Errorf("--model-url is %q: want a URL such as http://localhost:11434/v1", api.url)
	}
	if api.name == "" {
		return errors.New("--model is missing: name the model to use at --model-url")
	}
	return nil
}
