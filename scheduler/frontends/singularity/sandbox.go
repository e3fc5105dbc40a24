package singularity

import (
	"net/http"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/internal/userregexp"
)

// logDir is the directory of a task's output, which Singularity's clients expect at the root of the sandbox.
const logDir = "logs"

// sandboxPath returns the requested path, relative to the sandbox. In Singularity, it may begin with the task's ID.
func (c *call) sandboxPath() string {
	name := strings.Trim(c.FormValue("path"), "/")
	if first, rest, _ := strings.Cut(name, "/"); first == c.pathVar("task") || first == c.taskArg() {
		name = rest
	}
	return name
}

func isOutput(name string) bool { return name == api.LogStdout || name == api.LogStderr }

func (c *call) browseSandbox() (any, error) {
	t, err := c.Task(c.Context(), c.taskArg())
	if err != nil {
		return nil, err
	}
	dir := c.sandboxPath()
	files, err := c.Files(c.Context(), t.ID, dir)
	if err != nil {
		return nil, err
	}
	type file struct {
		Name     string `json:"name"`
		Size     int64  `json:"size"`
		Modified int64  `json:"mtime"` // in seconds, as Mesos has it
		Mode     string `json:"mode"`
	}
	out := []file{}
	add := func(f *api.File) { out = append(out, file{path.Base(f.Path), f.Size, f.Modified.Unix(), f.Mode}) }
	for i := range files {
		if dir != "" || !isOutput(path.Base(files[i].Path)) { // the executor's log
			add(&files[i])
		}
	}
	if dir == "" {
		logFiles, err := c.Files(c.Context(), t.ID, logDir)
		if err != nil && !hasStatus(err, http.StatusNotFound) {
			return nil, err
		}
		for i := range logFiles {
			if isOutput(path.Base(logFiles[i].Path)) {
				add(&logFiles[i])
			}
		}
	}
	return map[string]any{
		"files":            out,
		"currentDirectory": dir,
		"fullPathToRoot":   t.Sandbox,
		"agentHostname":    t.Host,
		"slaveHostname":    t.Host,
	}, nil
}

// readSandbox returns a chunk of a file. Without an offset, it returns only the file's current size, as Mesos does:
// clients that follow a file begin there.
func (c *call) readSandbox() (any, error) {
	const limit = 65_000 // as much as Singularity reads without a length
	name := c.sandboxPath()
	if name == "" {
		return nil, reject(http.StatusBadRequest, "Must specify 'path'")
	}
	if isOutput(name) {
		name = logDir + "/" + name
	}
	length, err := strconv.ParseInt(c.FormValue("length"), 10, 64)
	if err != nil || length < 0 || length > 1<<20 {
		length = limit
	}
	offset, err := strconv.ParseInt(c.FormValue("offset"), 10, 64)
	end := err != nil || offset < 0
	if end {
		offset, length = 0, 0
	}
	chunk, err := c.ReadFile(c.Context(), c.taskArg(), name, offset, length)
	if err != nil {
		return nil, err
	}
	if end {
		return map[string]any{"data": "", "offset": chunk.Size}, nil
	}
	data := cut.WholeRunes(chunk.Data) // the next chunk has the rest
	if len(data) == 0 {                // or a reader would never get past the end of a damaged file
		data = chunk.Data
	}
	next := chunk.Offset + int64(len(data))
	if pattern := c.FormValue("grep"); pattern != "" {
		if data, err = grepLines(data, pattern); err != nil {
			return nil, err
		}
	}
	return map[string]any{"data": string(data), "offset": chunk.Offset, "nextOffset": next}, nil
}

// grepLines returns the lines in which an expression occurs.
func grepLines(text []byte, expression string) ([]byte, error) {
	const maxSize = 1000
	var pattern *regexp.Regexp
	_, err := new(userregexp.Budget).Compile(expression, maxSize)
	if err == nil {
		pattern, err = regexp.Compile(expression) // without anchors
	}
	if err != nil {
		return nil, reject(http.StatusBadRequest, "grep is not a regular expression: %v", err)
	}
	var out []byte
	for line := range strings.Lines(string(text)) {
		if pattern.MatchString(strings.TrimSuffix(line, "\n")) {
			out = append(out, line...)
		}
	}
	return out, nil
}
