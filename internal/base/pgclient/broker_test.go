package pgclient

import (
	"fmt"
	"testing"
)

// Goal: a URL means what it meant in release 0.5.0, whichever way pgx reads URLs. Nothing connects.

func TestURLKeepsItsMeaning(t *testing.T) {
	t.Setenv("PGPORT", "7,8")
	t.Setenv("PGOPTIONS", "")
	t.Setenv("PGSSLMODE", "disable")
	t.Setenv("PGSSLCERTMODE", "")
	for address, want := range map[string]string{
		"postgres://u@a:1/d?options=-c%20search_path%3Dapp": "u d [a:1] -c search_path=app",
		"postgres://u@a:1/d?options=a+b c%2B":               "u d [a:1] a+b c+",
		"postgres://u@a:1/d?options=%20%27%5Cn%5C":          `u d [a:1]  '\n\`,
		"postgres://u@a:1/d?options=first&options=last":     "u d [a:1] first",
		"POSTGRESQL://u@x@a:1//d%20e+f\n":                   "u@x d e+f [a:1] ",
		"postgres://u@a,b:6432/d":                           "u d [a:6432 b:6432] ",
		"postgres://u@a:1,,b:2/d":                           "u d [a:1 b:2] ",
		"postgres://u@a:1,b:2/d?host=c":                     "u d [c:1] ",
		"postgres://u@a,b,c/d":                              "u d [a:7 b:8 c:7] ",
		"postgres://u@[::1]/d":                              "u d [::1:7] ",
		"postgres://u@[fe80::1%25eth0]:1/d":                 "u d [fe80::1%eth0:1] ",
		"postgres://u@:1/d?host=/run&database=e&user=v":     "v e [/run:1] ",
		"postgres://u@a:1/d?dbname=e":                       "u e [a:1] ",
	} {
		d, err := NewBroker(address, "test", nil)
		if err != nil {
			t.Errorf("%q: %v", address, err)
			continue
		}
		c, err := d.Config()
		if err != nil {
			t.Fatal(err)
		}
		servers := []string{fmt.Sprint(c.Host, ":", c.Port)}
		for _, other := range c.Fallbacks {
			servers = append(servers, fmt.Sprint(other.Host, ":", other.Port))
		}
		if got := fmt.Sprintf("%s %s %v %s", c.User, c.Database, servers, c.RuntimeParams["options"]); got != want {
			t.Errorf("%q: got %q, want %q", address, got, want)
		}
	}
}
