package history

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// An ednEvent is the invocation or the completion of an operation.
type ednEvent struct {
	op   *Op
	time int64
	kind string
}

// WriteEDN writes the history for Jepsen's checkers: a vector of maps in time order, with an
// invocation and a completion for each operation. Those that are not calls belong to :nemesis. An
// unknown operation completes with :info at the end of the history, so its process issues no
// further calls.
func WriteEDN(w io.Writer, h History) error {
	var events []ednEvent
	last := int64(0)
	for i := range h {
		o := &h[i]
		last = max(last, o.Call, o.Return)
	}
	for i := range h {
		o := &h[i]
		events = append(events, ednEvent{o, o.Call, "invoke"})
		switch {
		case o.Status == Unknown:
			events = append(events, ednEvent{o, max(o.Return, last), "info"})
		default:
			events = append(events, ednEvent{o, o.Return, string(o.Status)})
		}
	}
	// On equal timestamps, invocations come first, so that the operations overlap.
	slices.SortStableFunc(events, func(a, b ednEvent) int {
		if c := cmp.Compare(a.time, b.time); c != 0 {
			return c
		}
		return cmp.Compare(btoi(a.kind != "invoke"), btoi(b.kind != "invoke"))
	})
	out := bufio.NewWriter(w)
	fmt.Fprint(out, "[")
	for i, e := range events {
		if i > 0 {
			fmt.Fprint(out, "\n ")
		}
		fmt.Fprintf(out, "{:index %d, :time %d, :process %s, :type :%s, :f :%s, :value %s}",
			i, e.time, e.op.process(), e.kind, e.op.Kind, e.op.value(e.kind))
	}
	fmt.Fprint(out, "]\n")
	return out.Flush()
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (o *Op) process() string {
	if !o.IsCall() {
		return ":nemesis"
	}
	return strconv.Itoa(o.Client)
}

// value returns the operation's arguments and, for a completion, its result.
func (o *Op) value(kind string) string {
	fields := []string{fmt.Sprintf(":session %d", o.Session)}
	if o.Owner != "" {
		fields = append(fields, ":owner "+ednString(o.Owner))
	}
	if len(o.Wants) > 0 {
		var wants []string
		for _, want := range o.Wants {
			text := fmt.Sprintf("{:name %s, :mode :%s", ednString(want.Name), want.Mode)
			if want.Mode == Permits {
				text += fmt.Sprintf(", :permits %d, :limit %d", want.Permits, want.Limit)
			}
			wants = append(wants, text+"}")
		}
		fields = append(fields, ":wants ["+strings.Join(wants, " ")+"]")
	}
	if o.Name != "" {
		fields = append(fields, ":name "+ednString(o.Name))
	}
	if o.Value != "" && (o.Kind == Store || kind == "ok") {
		fields = append(fields, ":value "+ednString(o.Value))
	}
	if o.Grant != 0 && (o.Kind != Acquire || kind == "ok") {
		fields = append(fields, fmt.Sprintf(":grant %d", o.Grant))
	}
	if o.Stage != 0 {
		fields = append(fields, fmt.Sprintf(":stage %d", o.Stage))
	}
	if o.MaxHold != 0 {
		fields = append(fields, fmt.Sprintf(":max-hold %d", o.MaxHold))
	}
	if o.Frees {
		fields = append(fields, ":frees true")
	}
	if o.Parks {
		fields = append(fields, ":parks true")
	}
	if o.Follows != 0 {
		fields = append(fields, fmt.Sprintf(":follows %d", o.Follows))
	}
	if o.Withdrawn {
		fields = append(fields, ":withdrawn true")
	}
	if kind == "ok" && len(o.Tokens) > 0 {
		fields = append(fields, fmt.Sprintf(":tokens %v", o.Tokens))
	}
	if kind == "ok" && o.Kind == Inspect {
		var holders []string
		for _, seen := range o.Holders {
			holders = append(holders, fmt.Sprintf("{:session %d, :owner %s, :mode :%s, :permits %d, :token %d}",
				seen.Session, ednString(seen.Owner), seen.Mode, seen.Permits, seen.Token))
		}
		fields = append(fields, ":holders ["+strings.Join(holders, " ")+"]")
	}
	if kind == "fail" && o.Code != "" {
		fields = append(fields, ":error :"+strings.ReplaceAll(o.Code, "_", "-"))
	}
	return "{" + strings.Join(fields, ", ") + "}"
}

// ednString quotes text. EDN has the escapes \t, \r, \n, \\, \" and \u with four
// digits.
func ednString(text string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r < ' ':
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
	return b.String()
}
