package access

import (
	"strings"
	"testing"
)

func TestRuleHasOnePrefixWithAWildcard(t *testing.T) {
	rules, err := parseRules([]string{"acme=call:cart,prefix:acme/eu/*"})
	if want := (Grant{Role: Call, Only: []string{"cart"}, Prefix: "acme/eu/"}); err != nil || !rules[0].grant.equal(want) {
		t.Errorf("got %v, %v, want %v", rules, err, want)
	}
	for _, limits := range []string{"prefix:acme", "prefix:*", "prefix:a*,prefix:b*", "prefix:a*,topic:news"} {
		if _, err := parseRules([]string{"acme=call:" + limits}); err == nil {
			t.Errorf("%s was accepted", limits)
		}
	}
}

// The ports for KAR and Cloudstate name no keys in their needs.
func TestPrefixRefusesNeedsWithoutAKey(t *testing.T) {
	caller := Caller{Grant: Grant{Role: Operate, Prefix: "acme/"}}
	for _, need := range []Need{{}, {Role: Worker}, {Role: Call, Subject: "shop.Cart", Handler: "Add"}} {
		if err := caller.check(need); err == nil || !strings.Contains(err.Error(), "acme/") {
			t.Errorf("%+v: got %v, want a refusal", need, err)
		}
	}
}
