package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// TestLogWriter_JoinsChunks checks that parts of a line are joined if the output has other lines
// too, and in JSON. Lines that are too long are marked as continuing.
func TestLogWriter_JoinsChunks(t *testing.T) {
	t.Parallel()
	piece := func(text string, partial bool) *api.LogLine {
		l := &api.LogLine{Partial: partial}
		l.SetText([]byte(text))
		return l
	}
	long := strings.Repeat("ü", api.MaxLogLine/2)
	lines := []*api.LogLine{
		piece("load", true), piece("ed", false), piece(long, true), piece("end", false), piece("\xff", false),
		{Missing: 7, Partial: true}, piece("prompt: ", true),
	}
	print := func(w logWriter) string {
		var out []byte
		for _, l := range lines {
			out = w.add(out, l)
		}
		return string(w.flush(out))
	}
	const gap = "[perigee: 7 bytes are missing here: they were rotated away before they could be read]\n"
	require.Equal(t, "loaded\n"+long+"end\n\xff\n"+gap+"prompt: ", print(logWriter{}))
	require.Equal(t, "0 loaded\n0 "+long+"\n0 end\n0 \xff\n0 "+gap+"0 prompt: \n", print(logWriter{prefix: "0 "}))

	var got []logLine
	for text := range strings.Lines(
		print(logWriter{job: "a/b/c", source: "3", task: "x", encode: (&output{}).marshal})) {
		var l logLine
		require.NoError(t, json.Unmarshal([]byte(text), &l))
		require.Equal(t, 3, *l.Instance)
		got = append(got, logLine{Line: l.Line, Bytes: l.Bytes, Partial: l.Partial, Missing: l.Missing})
	}
	require.Equal(t, []logLine{
		{Line: "loaded"}, {Line: long, Partial: true}, {Line: "end"}, {Line: "\uFFFD", Bytes: []byte("\xff")},
		{Missing: 7}, {Line: "prompt: ", Partial: true},
	}, got)
}

// TestLogWriter_SanitizesForTerminal checks that output to a terminal keeps its colours but cannot overwrite
// the prefix, and that other output is unchanged.
func TestLogWriter_SanitizesForTerminal(t *testing.T) {
	t.Parallel()
	line := new(api.LogLine)
	line.SetText([]byte("\x1b[31m50%\r100%\x1b[2J\u009b2J\xff\r"))
	printed := func(w logWriter) string { return string(w.add(nil, line)) }
	require.Equal(t, "0 \x1b[31m50%\r100%\x1b[2J\u009b2J\xff\r\n", printed(logWriter{prefix: "0 "}))
	require.Equal(t, "\x1b[31m50%\r100%\r\n", printed(logWriter{terminal: true}))
	require.Equal(t, "0 100%\n", printed(logWriter{prefix: "0 ", terminal: true}))
	object := printed(logWriter{job: "a/b/c", source: "3", encode: (&output{}).marshal, terminal: true})
	require.NotContains(t, object, "\u009b")
	var got logLine
	require.NoError(t, json.Unmarshal([]byte(object), &got))
	require.Equal(t, line.Bytes, got.Bytes)
	object = printed(logWriter{job: "a/b/c", source: "3", encode: (&output{format: "yaml"}).marshal})
	require.Contains(t, object, "---\njob: a/b/c\ninstance: 3\n")
}
