package service

import (
	"runtime/debug"
	"testing"
)

func TestVersionOfABuildIsItsRevisionOrThatOfItsModule(t *testing.T) {
	for want, info := range map[string]debug.BuildInfo{
		"abc":     {Main: debug.Module{Version: "v1.2.3"}, Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: "abc"}}},
		"v1.2.3":  {Main: debug.Module{Version: "v1.2.3"}},
		"unknown": {Main: debug.Module{Version: "(devel)"}},
	} {
		if got := buildVersion(&info); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
