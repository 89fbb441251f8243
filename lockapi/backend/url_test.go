package backend

import (
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	for raw, want := range map[string]string{
		"lockd://a:1":                                          "a:1",
		"lockd://a:1,b:2":                                      "a:1,b:2",
		"lockd://[::1]:7600":                                   "[::1]:7600",
		"lockd://[::1]:7600,[::1]:7610":                        "[::1]:7600,[::1]:7610",
		"lockd://10.0.0.1:1,[2001:db8::1]:2,c:3":               "10.0.0.1:1,[2001:db8::1]:2,c:3",
		"lockd://[fe80::1%25eth0]:1,[fe80::2%25e]:2/?spread=1": "[fe80::1%eth0]:1,[fe80::2%e]:2",
		"redis://user:a,b@[::1]:1,b:2":                         "[::1]:1,b:2",
		"mem:":                                                 "",
		"mem://":                                               "",
	} {
		u, err := parseURL(raw)
		if err != nil || u.Host != want {
			t.Errorf("%s: host %v, want %s (%v)", raw, u, want, err)
		}
	}
	if u, err := parseURL("redis://user:a,b@[::1]:1,b:2/0?x=y,z#f"); err != nil || u.User.String() != "user:a,b" ||
		u.Path != "/0" || u.RawQuery != "x=y,z" || u.Fragment != "f" {
		t.Errorf("got %+v %v; want the user, path, query and fragment as given", u, err)
	}
	for _, raw := range []string{"lockd://[::1:7600,b:1", "lockd://b:1,[::1:7600", "lockd://a:1,b:x", "lockd://a:1,%zz",
		":"} {
		if u, err := parseURL(raw); err == nil {
			t.Errorf("%s: taken as %v", raw, u)
		}
	}
}

func TestErrorQuotesNoPasswordWithADelimiter(t *testing.T) {
	for _, password := range []string{
		"/hunter2", "hunter2/x", "12/hunter2==", "a@b/hunter2", "hunter2?a=b", "#hunter2", "12?a=hunter2", "a@b?c=hunter2",
	} {
		_, err := parseURL("redis://:" + password + "@h:1")
		if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "%2F") {
			t.Errorf("%s: got %v; want the advice to encode it", password, err)
		}
	}
	for _, raw := range []string{"local:///run/app@1", "redis://h:1/0?prefix=a%40b", "redis://:a%2Fb@h:1"} {
		if _, err := parseURL(raw); err != nil {
			t.Errorf("%s: %v", raw, err)
		}
	}
}
