//go:build external

package etcdclients

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// b64 encodes one of the trial's keys for JSON.
func (p *probe) b64(name string) string { return base64.StdEncoding.EncodeToString(p.k(name)) }

// request sends JSON, as curl does. The caller closes the response body.
func (p *probe) request(ctx context.Context, method, path, body string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+p.address+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	return http.DefaultClient.Do(r)
}

// post records the response's status and body.
func (p *probe) post(path, body string) {
	p.t.Helper()
	p.say(p.sent("POST", path, body))
}

// sent sends a request and returns its response.
func (p *probe) sent(method, path, body string) string {
	p.t.Helper()
	r, err := p.request(p.ctx, method, path, body)
	p.check(err)
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	p.check(err)
	return strconv.Itoa(r.StatusCode) + " " + renderJSON(text)
}

// lines sends a streaming request and returns a function that reads the next line.
func (p *probe) lines(path, body string) (next func() string) {
	p.t.Helper()
	r, err := p.request(p.ctx, "POST", path, body)
	p.check(err)
	p.t.Cleanup(func() { _ = r.Body.Close() })
	lines := bufio.NewScanner(r.Body)
	return func() string {
		if !lines.Scan() {
			return "the end"
		}
		return renderJSON(lines.Bytes())
	}
}

// renderJSON omits headers, and formats keys and revisions as render does.
func renderJSON(text []byte) string {
	var value any
	if json.Unmarshal(text, &value) != nil {
		return strings.TrimSpace(string(text))
	}
	var short bytes.Buffer
	to := json.NewEncoder(&short)
	to.SetEscapeHTML(false)
	if err := to.Encode(readable(value)); err != nil {
		return err.Error()
	}
	return strings.TrimSpace(short.String())
}

func readable(value any) any {
	switch value := value.(type) {
	case []any:
		for i := range value {
			value[i] = readable(value[i])
		}
	case map[string]any:
		delete(value, "header")
		for name, field := range value {
			text, _ := field.(string)
			switch name {
			case "key", "name":
				key, _ := base64.StdEncoding.DecodeString(text)
				value[name] = string(key)
			case "create_revision", "mod_revision", "rev", "compact_revision":
				r, _ := strconv.ParseInt(text, 10, 64)
				value[name] = revision(r).String()
			default:
				value[name] = readable(field)
			}
		}
	}
	return value
}
