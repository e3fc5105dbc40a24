package tasklog

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// movingLog is a task's log as shown by an agent. It can advance between any two requests.
type movingLog struct {
	keep        int
	hasSegments bool // the files also have permanent names
	files       []movingFile
	onRequest   func() // called before every response
}

type movingFile struct {
	begin int
	text  []byte
}

func (m *movingLog) rotate() {
	next := movingFile{}
	if n := len(m.files); n > 0 {
		next.begin = m.files[n-1].begin + len(m.files[n-1].text)
	}
	m.files = append(m.files, next)
	m.files = m.files[max(0, len(m.files)-m.keep):]
}

func (m *movingLog) write(text string) {
	last := &m.files[len(m.files)-1]
	last.text = append(last.text, text...)
}

// names returns the current name of a file, which rotation changes, and its permanent one.
func (m *movingLog) names(i int) (string, string) {
	name := "logs/stdout"
	if n := len(m.files) - 1 - i; n > 0 {
		name += "." + strconv.Itoa(n)
	}
	return name, fmt.Sprintf(".logs/stdout.%d", m.files[i].begin)
}

func (m *movingLog) List(_ context.Context, dir string) ([]api.File, error) {
	m.beginRequest()
	if dir == segmentDir && !m.hasSegments {
		return nil, newError(NotFound, "no %s", dir)
	}
	list := []api.File{{Path: dir + "/stderr.0"}, {Path: dir + "/stdout.old"}}
	for i, f := range m.files {
		name, lasting := m.names(i)
		if dir == segmentDir {
			name = lasting
		}
		list = append(list, api.File{Path: name, Size: int64(len(f.text))})
	}
	return list, nil
}

func (m *movingLog) Read(_ context.Context, file string, offset, length int64) ([]byte, int64, error) {
	m.beginRequest()
	for i, f := range m.files {
		name, lasting := m.names(i)
		if file != name && (file != lasting || !m.hasSegments) {
			continue
		}
		if offset == -1 {
			return nil, int64(len(f.text)), nil
		}
		from, to := Range(offset, length, int64(len(f.text)))
		if from >= int64(len(f.text)) {
			return nil, offset, nil
		}
		return bytes.Clone(f.text[from:min(to, from+agentPage)]), offset, nil
	}
	return nil, 0, newError(NotFound, "no %s", file)
}

func (m *movingLog) beginRequest() {
	if m.onRequest != nil {
		m.onRequest()
	}
}

// readAll reads until nothing follows, and returns the text and the number of missing bytes.
func readAll(t *testing.T, l *Log, m *movingLog) (string, int64) {
	t.Helper()
	var text strings.Builder
	missing := int64(0)
	add := func(lines []api.LogLine) {
		for _, line := range lines {
			missing += line.Missing
			text.Write(line.Text())
			if !line.Partial {
				text.WriteByte('\n')
			}
		}
	}
	for {
		lines, err := l.Next(t.Context(), m)
		require.NoError(t, err)
		if len(lines) == 0 {
			add(l.Flush())
			return text.String(), missing
		}
		add(lines)
	}
}

// Whatever is written and rotated between two requests to the agent, a follower gets every line once,
// even if its stream is interrupted and it resumes after the last line's position. With permanent file
// names, this holds even if all lines are equal.
func TestTaskLog_FollowsAcrossRotations(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 3))
		m := &movingLog{keep: 1000, hasSegments: random.IntN(3) > 0}
		same := m.hasSegments && random.IntN(2) == 0
		var written, got strings.Builder
		n := 0
		grow := func() {
			if len(m.files) == 0 || random.IntN(8) == 0 && len(m.files[len(m.files)-1].text) > 0 {
				m.rotate()
			}
			for range random.IntN(20) {
				line := fmt.Sprintf("%d line %d\n", seed, n)
				if n++; same {
					line = "the same again\n"
				}
				m.write(line)
				written.WriteString(line)
			}
		}
		m.onRequest = func() {
			if random.IntN(3) == 0 {
				grow()
			}
		}
		cursor := ""
		l := &Log{Stream: "stdout", Lines: -1}
		for step := range 150 {
			if step == 100 {
				m.onRequest = nil
			}
			lines, err := l.Next(t.Context(), m)
			require.NoError(t, err)
			for _, line := range lines {
				require.False(t, line.Partial)
				require.Zero(t, line.Missing)
				got.WriteString(line.Line + "\n")
				cursor = line.Place
			}
			if random.IntN(10) == 0 {
				l = &Log{Stream: "stdout", Lines: -1, After: cursor}
			}
		}
		rest, _ := readAll(t, l, m)
		if want := written.String(); want != got.String()+rest {
			require.FailNow(t, "lines are lost or doubled", "seed %d, lasting names %v: %d bytes of %d",
				seed, m.hasSegments, got.Len()+len(rest), len(want))
		}
	}
}

// The number of bytes deleted by rotation before they were read is exact.
func TestTaskLog_ReportsMissingBytes(t *testing.T) {
	t.Parallel()
	m := &movingLog{keep: 2, hasSegments: true}
	m.rotate()
	m.write("one\n")
	l := &Log{Stream: "stdout", Lines: -1}
	lines, err := l.Next(t.Context(), m)
	require.NoError(t, err)
	require.Equal(t, []api.LogLine{{Line: "one", Place: "4"}}, lines)
	for i := range 5 {
		m.rotate()
		m.write(fmt.Sprintf("file %d\n", i))
	}
	text, missing := readAll(t, l, m)
	require.Equal(t, "file 3\nfile 4\n", text)
	require.EqualValues(t, len("file 0\nfile 1\nfile 2\n"), missing)
}

func TestTaskLog_WholeLogReportsItsMissingStart(t *testing.T) {
	t.Parallel()
	m := &movingLog{keep: 1, hasSegments: true}
	for _, text := range []string{"gone\n", "kept\n"} {
		m.rotate()
		m.write(text)
	}
	text, missing := readAll(t, &Log{Stream: "stdout", Lines: -1, Snapshot: true}, m)
	require.Equal(t, "kept\n", text)
	require.EqualValues(t, len("gone\n"), missing)
}

func TestTaskLog_BeginsWithTheLastLines(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 100_000)
	for _, lasting := range []bool{true, false} {
		for _, c := range []struct {
			files []string
			lines int
			want  string
		}{
			{[]string{"a\nb\n", "c\nd\n"}, 3, "b\nc\nd\n"},
			{[]string{"a\nb\n", "c\nd"}, 3, "b\nc\nd"},
			{[]string{"a\nb\n", ""}, 1, "b\n"},
			{[]string{"a\nb\n"}, 2, "a\nb\n"},
			{[]string{"a\nb\n"}, 5, "a\nb\n"},
			{[]string{"a\nb\n"}, 0, ""},
			{[]string{"a\nb\n", "c\n"}, -1, "a\nb\nc\n"},
			{[]string{"\n\n", "\n"}, 2, "\n\n"},
			{[]string{""}, 3, ""},
			{[]string{"a\n" + long, long + "\nb\n"}, 2, long + long + "\nb\n"},
		} {
			m := &movingLog{keep: 9, hasSegments: lasting}
			for _, f := range c.files {
				m.rotate()
				m.write(f)
			}
			got, missing := readAll(t, &Log{Stream: "stdout", Lines: c.lines, Snapshot: true}, m)
			require.Equal(t, c.want, got, "%.20q, %d", c.files, c.lines)
			require.Zero(t, missing)
		}
	}
}

// Reading the existing log ends even if the task keeps writing.
func TestTaskLog_SnapshotIgnoresLaterWrites(t *testing.T) {
	t.Parallel()
	m := &movingLog{keep: 9, hasSegments: true}
	m.rotate()
	m.write("one\ntwo\n")
	l := &Log{Stream: "stdout", Lines: -1, Snapshot: true}
	require.NoError(t, l.open(t.Context(), m))
	m.onRequest = func() { m.write("more\n") }
	got, _ := readAll(t, l, m)
	require.Equal(t, "one\ntwo\n", got)
	lines := (&Log{Stream: "stdout", Lines: -1, After: l.cursor(0)})
	next, err := lines.Next(t.Context(), m)
	require.NoError(t, err)
	require.Equal(t, "more", next[0].Line)
}

// A long line is returned in chunks marked as partial, without splitting characters. Binary data is returned unchanged.
func TestTaskLog_LongLinesAndBytes(t *testing.T) {
	t.Parallel()
	m := &movingLog{keep: 9, hasSegments: true}
	m.rotate()
	long := "x" + strings.Repeat("ü", 400_000)
	m.write(long + "\n\xff\xfe<b>\nü")
	m.write("\xc3")
	l := &Log{Stream: "stdout", Lines: -1}
	var lines []api.LogLine
	for range 20 {
		next, err := l.Next(t.Context(), m)
		require.NoError(t, err)
		lines = append(lines, next...)
	}
	var whole strings.Builder
	for len(lines) > 0 && whole.Len() < len(long) {
		require.Nil(t, lines[0].Bytes)
		require.LessOrEqual(t, len(lines[0].Line), api.MaxLogLine+agentPage)
		whole.WriteString(lines[0].Line)
		require.Equal(t, whole.Len() < len(long), lines[0].Partial)
		lines = lines[1:]
	}
	require.Equal(t, long, whole.String())
	require.Len(t, lines, 2)
	require.Equal(t, "\uFFFD<b>", lines[0].Line)
	require.Equal(t, "\xff\xfe<b>", string(lines[0].Bytes))
	require.Equal(t, "ü", lines[1].Line, "what has begun is returned after a while, but no half character")
	require.True(t, lines[1].Partial)
	m.write("\xbc!\n")
	next, err := l.Next(t.Context(), m)
	require.NoError(t, err)
	require.Equal(t, "ü!", next[0].Line)
	require.False(t, next[0].Partial)
}

func TestTaskLog_RestartsTruncatedFile(t *testing.T) {
	t.Parallel()
	m := &movingLog{keep: 9, hasSegments: true}
	m.rotate()
	m.write("a long first line\n")
	l := &Log{Stream: "stdout", Lines: -1}
	_, err := l.Next(t.Context(), m)
	require.NoError(t, err)
	m.files[0].text = []byte("new\n")
	got, _ := readAll(t, l, m)
	require.Equal(t, "new\n", got)
}

func TestTaskLog_MissesOnlyTheUnreadBytesOfATruncatedFile(t *testing.T) {
	t.Parallel()
	for _, unread := range []string{"", "unread\n"} {
		m := &movingLog{keep: 9, hasSegments: true}
		m.rotate()
		m.write("read\n")
		l := &Log{Stream: "stdout", Lines: -1}
		read, _ := readAll(t, l, m)
		m.files[0].text = nil
		readAll(t, l, m)
		m.files[0] = movingFile{begin: len(read + unread), text: []byte("new\n")}
		got, missing := readAll(t, l, m)
		require.Equal(t, "new\n", got)
		require.EqualValues(t, len(unread), missing)
	}
}

// A log that is rotated before every request cannot be read, but may be readable later.
func TestTaskLog_RotatedTooFast(t *testing.T) {
	t.Parallel()
	m := &movingLog{keep: 3}
	m.rotate()
	lines := 0
	m.onRequest = func() {
		lines++
		m.write(strings.Repeat("x", lines) + "\n")
		m.rotate()
	}
	_, err := (&Log{Stream: "stdout", Lines: 1}).Next(t.Context(), m)
	var e *Error
	require.ErrorAs(t, err, &e)
	require.Equal(t, Rotating, e.Kind)
}
