package cli

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/layout"
)

// terminal emulates the control sequences that screen uses. Lines that scroll off the top enter the
// scrollback, and lines rewrap when the terminal becomes narrower.
type terminal struct {
	width, height int
	rows          []string // scrollback and screen
	row, column   int
	writes        []time.Time
}

func (t *terminal) size() (int, int) { return t.width, t.height }

func (t *terminal) Write(b []byte) (int, error) {
	t.writes = append(t.writes, time.Now())
	for s := string(b); s != ""; {
		if code := ansiEscape().FindStringIndex(s); code != nil && code[0] == 0 { // colour sequence
			s = s[code[1]:]
			continue
		}
		if rest, ok := strings.CutPrefix(s, "\x1b["); ok {
			i := strings.IndexFunc(rest, func(r rune) bool { return r >= '@' && r <= '~' })
			t.control(rest[:i], rest[i])
			s = rest[i+1:]
			continue
		}
		r, n := utf8.DecodeRuneInString(s)
		t.put(r)
		s = s[n:]
	}
	return len(b), nil
}

func (t *terminal) control(arguments string, command byte) {
	n := 1
	_, _ = fmt.Sscan(arguments, &n)
	switch command {
	case 'A':
		t.row = max(t.row-n, t.top())
	case 'K':
		t.line()
		t.rows[t.row] = string([]rune(t.rows[t.row])[:min(t.column, len([]rune(t.rows[t.row])))])
	case 'J':
		t.line()
		t.rows = t.rows[:t.row+1]
		t.control("", 'K')
	case 'h', 'l':
	default:
		panic("the terminal does not know " + string(command))
	}
}

func (t *terminal) top() int { return max(0, len(t.rows)-t.height) }

func (t *terminal) line() {
	for len(t.rows) <= t.row {
		t.rows = append(t.rows, "")
	}
}

func (t *terminal) put(r rune) {
	t.line()
	switch r {
	case '\n':
		t.row, t.column = t.row+1, 0
		t.line()
	case '\r':
		t.column = 0
	default:
		if t.column == t.width {
			t.put('\n')
		}
		line := []rune(t.rows[t.row])
		for len(line) <= t.column {
			line = append(line, ' ')
		}
		line[t.column] = r
		t.rows[t.row] = string(line)
		t.column++
	}
}

// resize rewraps the lines that have become too wide.
func (t *terminal) resize(width int) {
	var rows []string
	for _, row := range t.rows {
		for r := []rune(row); ; r = r[width:] {
			if len(r) <= width {
				rows = append(rows, string(r))
				break
			}
			rows = append(rows, string(r[:width]))
		}
	}
	t.rows, t.width, t.row = rows, width, len(rows)-1
}

func (t *terminal) String() string {
	return strings.TrimRight(strings.Join(t.rows, "\n"), "\n")
}

// TestScreen_Redraws checks that a frame replaces the previous one, that permanent lines are above it,
// and that nothing else changes.
func TestScreen_Redraws(t *testing.T) {
	t.Parallel()
	term := &terminal{width: 40, height: 10}
	fmt.Fprint(term, "$ perigee deploy\n")
	s := layout.NewScreen(term, term.size)
	s.Draw([]string{"one", "two", "three"})
	require.Equal(t, "$ perigee deploy\none\ntwo\nthree", term.String())
	s.QueueLine("12:00:00  it happened")
	s.Draw([]string{"uno", "two"})
	require.Equal(t, "$ perigee deploy\n12:00:00  it happened\nuno\ntwo", term.String())
	n := len(term.writes)
	s.Draw([]string{"uno", "two"})
	require.Len(t, term.writes, n, "what is the same is not written again")
	s.QueueLine("and more\nof it")
	s.Close()
	require.Equal(t, "$ perigee deploy\n12:00:00  it happened\nand more\nof it", term.String())
}

// TestScreen_Resizes checks that after lines rewrap, nothing remains of the old frame and nothing above
// it is lost.
func TestScreen_Resizes(t *testing.T) {
	t.Parallel()
	term := &terminal{width: 60, height: 12}
	fmt.Fprint(term, "$ perigee deploy\n")
	s := layout.NewScreen(term, term.size)
	frame := []string{strings.Repeat("a", 50), "b", strings.Repeat("c", 100)}
	s.Draw(frame)
	require.Equal(t, "$ perigee deploy\n"+frame[0]+"\nb\n"+strings.Repeat("c", 58)+"…", term.String())
	for _, width := range []int{20, 35, 60, 25} {
		term.resize(width)
		s.Draw(frame)
		require.Equal(t, "$ perigee deploy\n"+layout.Clip(frame[0], width-1)+"\nb\n"+layout.Clip(frame[2], width-1),
			term.String(), width)
	}
}

// TestScreen_HigherThanTheTerminal checks that a frame that does not fit is clipped, since lines that
// have scrolled off could not be replaced.
func TestScreen_HigherThanTheTerminal(t *testing.T) {
	t.Parallel()
	term := &terminal{width: 40, height: 4}
	s := layout.NewScreen(term, term.size)
	for i := range 5 {
		s.QueueLine(fmt.Sprint("line ", i))
		s.Draw([]string{"a", "b", "c", "d", "e"})
	}
	require.Equal(t, "line 0\nline 1\nline 2\nline 3\nline 4\na\nb\nc", term.String())
}

// play yields the messages of a recording with pauses between them. If the deploy is not over at the end,
// it waits for ctx.
func (r recording) play(pause time.Duration) func(context.Context) iter.Seq2[*api.Deploy, error] {
	return func(ctx context.Context) iter.Seq2[*api.Deploy, error] {
		return func(yield func(*api.Deploy, error) bool) {
			for _, d := range r.messages {
				if !yield(d, nil) {
					return
				}
				select {
				case <-time.After(pause):
				case <-ctx.Done():
					yield(nil, ctx.Err())
					return
				}
			}
			<-ctx.Done()
		}
	}
}

func (r recording) watch(term *terminal, pause time.Duration) *deployWatch {
	o := &output{Out: term, Err: term, now: time.Now, terminal: true, color: true}
	return &deployWatch{output: o, follow: r.play(pause), screen: layout.NewScreen(term, term.size),
		failureLog: func(context.Context, *api.Deploy) []string {
			return []string{"  its last lines:", "    cannot open database"}
		},
		view: rolloutView{output: o, spec: r.deploy.Spec}, log: deployLog{output: o, spec: r.deploy.Spec}}
}

// TestDeployWatch_ThrottlesRedraws checks that a terminal is updated at most five times a second, and that the
// frame is gone at the end.
func TestDeployWatch_ThrottlesRedraws(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := loadRecording(t, "canary")
		term := &terminal{width: 80, height: 24}
		end, err := r.watch(term, 7*time.Millisecond).run(t.Context())
		require.NoError(t, err)
		require.Equal(t, api.DeploySucceeded, end.State)
		require.NotContains(t, term.String(), "Ctrl-C")
		require.Contains(t, term.String(), "paused by root: look at the logs")

		term = &terminal{width: 80, height: 24}
		_, err = r.watch(term, 3*time.Second).run(t.Context())
		require.NoError(t, err)
		require.Greater(t, len(term.writes), len(r.messages), "times that are left go on between messages")
		for i := 1; i < len(term.writes)-2; i++ {
			require.GreaterOrEqual(t, term.writes[i].Sub(term.writes[i-1]), time.Second/5)
		}
	})
}

// TestDeployWatch_Interrupted checks that the frame stays on the terminal.
func TestDeployWatch_Interrupted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := loadRecording(t, "canary")
		r.messages = r.messages[:3]
		term := &terminal{width: 80, height: 24}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := r.watch(term, time.Second).run(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Contains(t, term.String(), "▸ one      1 of 6: baking")
	})
}

// TestDeployWatch_NoScheduler checks that a lost stream is reported once: in the frame on a terminal, and
// otherwise as a line.
func TestDeployWatch_NoScheduler(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := loadRecording(t, "canary")
		var out strings.Builder
		w := r.watch(&terminal{width: 80, height: 24}, time.Second)
		w.screen, w.output.Out = nil, &out
		w.follow = func(ctx context.Context) iter.Seq2[*api.Deploy, error] {
			return func(yield func(*api.Deploy, error) bool) {
				yield(r.messages[0], nil)
				w.output.onDisconnect(errors.New("the line is cut"))
				w.output.onDisconnect(errors.New("the line is cut"))
				yield(r.messages[len(r.messages)-1], nil)
			}
		}
		end, err := w.run(t.Context())
		require.NoError(t, err)
		require.True(t, end.State.Over())
		require.Equal(t, 1, strings.Count(out.String(), "no scheduler is reachable: the line is cut"))
	})
}

// TestDeployWatch_ShowsWhyItFails checks that during a rollback, the output of the failed task appears
// once, above the frame.
func TestDeployWatch_ShowsWhyItFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := loadRecording(t, "rollback")
		returning := *r.messages[1]
		rollout := *returning.Rollout
		rollout.Phase, rollout.Cause = api.PhaseReturning, "instance 0 failed 2 times"
		returning.State, returning.Rollout = api.DeployRollingBack, &rollout
		r.messages = []*api.Deploy{r.messages[0], &returning, &returning, r.messages[2]}
		term := &terminal{width: 120, height: 24}
		w := r.watch(term, time.Second)
		end, err := w.run(t.Context())
		require.NoError(t, err)
		require.Equal(t, api.DeployRolledBack, end.State)
		require.True(t, w.failureLogShown)
		require.Contains(t, term.String(),
			"rolling back to deploy 4: instance 0 failed 2 times\n  its last lines:\n    cannot open database")
		require.Equal(t, 1, strings.Count(term.String(), "\n    cannot open database"))
	})
}
