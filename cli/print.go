package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/layout"
)

// output holds a command's output streams and format: text, with or without a terminal, or JSON or YAML.
//
// Functions that print text return no errors: Out keeps the first one, and Run reports it.
type output struct {
	Out, Err     io.Writer
	format       string // table, json or yaml
	wide         bool   // show all columns of tables
	terminal     bool   // Out is a terminal
	color        bool
	page         *layout.Page // set while text is being laid out
	now          func() time.Time
	apiURL       func() string  // address of the scheduler in use, for links to its manual; may be nil
	onDisconnect func(error)    // called when a stream is lost, before it reconnects; may be nil
	onWarnings   func([]string) // gets the warnings too; may be nil
	warned       *sync.Map      // has each printed warning as a key; may be nil
}

// outputFormats are the values of --output.
var outputFormats = []string{"table", "wide", "json", "yaml"}

// newOutput returns the output for the given streams.
func newOutput(s Streams) *output {
	o := &output{Out: &errWriter{w: s.Out}, Err: s.Err, now: time.Now, terminal: isTerminal(s.Out)}
	o.warned = new(sync.Map)
	o.color = o.terminal && getenv(s.Environ, "NO_COLOR") == "" && getenv(s.Environ, "TERM") != "dumb"
	return o
}

// errWriter is a writer that records its first error.
type errWriter struct {
	w   io.Writer
	mu  sync.Mutex
	err error
}

func (s *errWriter) Write(b []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err = s.w.Write(b)
	s.err = cmp.Or(s.err, err)
	return n, err
}

// writeErr returns the error of the first write to Out that failed.
func (o *output) writeErr() error {
	s, ok := o.Out.(*errWriter)
	if !ok {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// width returns the width of the terminal, or 0 without one.
func (o *output) width() int {
	if !o.terminal {
		return 0
	}
	w, _ := o.size()
	return w
}

// size returns the size of the terminal, or a common size if it is unknown.
func (o *output) size() (width, height int) {
	if o.page != nil {
		return o.page.Width, o.page.Height
	}
	if s, ok := o.Out.(*errWriter); ok {
		if f, ok := s.w.(*os.File); ok {
			if w, h, err := term.GetSize(int(f.Fd())); err == nil && w > 0 && h > 0 {
				return w, h
			}
		}
	}
	return 80, 24
}

func (o *output) printf(format string, args ...any) { fmt.Fprintf(o.Out, format, args...) }
func (o *output) print(text string)                 { io.WriteString(o.Out, text) }
func (o *output) println(args ...any)               { fmt.Fprintln(o.Out, args...) }

func (o *output) printLines(lines []string) {
	for _, line := range lines {
		o.println(line)
	}
}

// isJSON reports whether the output is for programs, as JSON or equivalent YAML.
func (o *output) isJSON() bool { return o.format == "json" || o.format == "yaml" }

// show prints v as JSON or YAML if that was requested. Otherwise it calls text, which may be nil.
func (o *output) show(v any, text func()) error {
	if o.isJSON() {
		return o.printJSON(v)
	}
	if text != nil {
		text()
	}
	return nil
}

// printResult prints the response to a write. JSON output gets v; text output gets changedMsg or unchangedMsg.
func (o *output) printResult(v any, changed bool, warnings []string, changedMsg, unchangedMsg string) error {
	o.warn(warnings...)
	if !changed {
		changedMsg = unchangedMsg
	}
	return o.show(v, func() { o.println(changedMsg) })
}

// printJSON prints v as indented JSON.
func (o *output) printJSON(v any) error { return o.encode(v, "  ") }

// printJSONLine prints v as one line of JSON.
func (o *output) printJSONLine(v any) error { return o.encode(v, "") }

func (o *output) encode(v any, indent string) error {
	text, err := o.marshal(v, indent)
	if err != nil {
		return err
	}
	_, err = o.Out.Write(text)
	return err
}

func (o *output) marshal(v any, indent string) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetIndent("", indent)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	if o.format == "yaml" {
		return plain.YAML(b.Bytes())
	}
	return plain.JSON(b.Bytes()), nil
}

// warn prints warnings, such as those in a response.
func (o *output) warn(warnings ...string) {
	if o.onWarnings != nil {
		o.onWarnings(warnings)
	}
	for _, warning := range warnings {
		if o.warned != nil {
			o.warned.Store(warning, true)
		}
		fmt.Fprintln(o.Err, o.paint(yellow, "warning:"), o.linkManual(plain.Line(warning)))
	}
}

// hasWarned reports whether a text was printed as a warning.
func (o *output) hasWarned(text string) bool {
	if o.warned == nil {
		return false
	}
	_, ok := o.warned.Load(text)
	return ok
}

type textStyle string

// Colors and styles, as terminal codes.
const (
	red    textStyle = "31"
	green  textStyle = "32"
	yellow textStyle = "33"
	cyan   textStyle = "36"
	dim    textStyle = "2"
	bold   textStyle = "1"
)

func (o *output) paint(p textStyle, text string) string {
	if !o.color || p == "" || text == "" {
		return text
	}
	return "\x1b[" + string(p) + "m" + text + "\x1b[0m"
}

var stateStyles = map[string]textStyle{
	"running": green, "ready": green, "succeeded": green, "finished": green, "yes": green,
	"pending": yellow, "waiting": yellow, "deploying": yellow, "in_progress": yellow, "launching": yellow,
	"staging": yellow, "starting": yellow, "active": yellow, "unreachable": yellow, "paused": yellow,
	"removing": yellow,
	"degraded": yellow, "unready": yellow,
	"killing": yellow, "restarting": red, "stopped": dim, "stopping": yellow, "skipped": yellow, "missed": yellow,
	"rolling_back": yellow, "rolled_back": red, instanceFailing: red, instanceNotReady: yellow,
	instanceToReturn: yellow,
	instanceBack:     green, instanceToMove: dim,
	"failed": red, "upstream_failed": red, "lost": red, "no": red,
	"killed": dim, "idle": dim, "cancelled": dim, "superseded": dim,
}

// state returns the name of a state in its color.
func (o *output) state(s string) string {
	return o.paint(stateStyles[s], strings.ReplaceAll(s, "_", " "))
}

// ago formats the time since t: 5s, 3m, 2h, 4d.
func (o *output) ago(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return shortDuration(o.now().Sub(t))
}

func (o *output) since(t *time.Time) string {
	if t == nil {
		return ""
	}
	return o.ago(*t)
}

// clock formats a time as a time of day, with the date unless it is today.
func (o *output) clock(t time.Time) string {
	t = t.Local()
	if now := o.now(); t.YearDay() == now.YearDay() && t.Year() == now.Year() {
		return t.Format("15:04:05")
	}
	return t.Format("2006-01-02 15:04:05")
}

// optionalClock is like clock, but returns "" for nil.
func (o *output) optionalClock(t *time.Time) string {
	if t == nil {
		return ""
	}
	return o.clock(*t)
}

// elapsed formats the duration between two times. If to is nil, it uses the current time.
func (o *output) elapsed(from, to *time.Time) string {
	if from == nil {
		return ""
	}
	end := o.now()
	if to != nil {
		end = *to
	}
	if d := end.Sub(*from); d < 10*time.Second {
		return d.Round(100 * time.Millisecond).String()
	}
	return shortDuration(end.Sub(*from))
}
