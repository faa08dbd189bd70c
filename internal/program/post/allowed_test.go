package post

import (
	"testing"
)

func TestPrefixMatchesWholeHostsAndSegments(t *testing.T) {
	c := Config{Prefixes: Prefixes{"https://a.example", "http://b.example:81/hooks/"}}
	for address, want := range map[string]bool{
		"https://a.example":                      true,
		"https://user:secret@A.example/x?y":      true,
		"http://b.example:81/hooks":              true,
		"http://b.example:81/hooks/1":            true,
		"http://a.example":                       false,
		"https://a.example:8443":                 false,
		"https://a.example.other.example":        false,
		"https://a.example@other.example":        false,
		"http://b.example:81/hooks2":             false,
		"http://b.example:81/hooks%2f1":          false,
		"http://b.example:81/hooks/../x":         false,
		"http://b.example:81/hooks/%2e%2e/x":     false,
		"http://b.example:81/hooks/%252e%252e/x": false,
		"http://127.0.0.1":                       false,
		"http://%":                               false,
	} {
		if err := New(c).CheckURL(address); (err == nil) != want {
			t.Errorf("%s: got the error %v, want allowed = %v", address, err, want)
		}
	}
}
