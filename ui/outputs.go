package ui

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/api"
)

// outputsPage lists the files that a task has uploaded, or shows one of them.
type outputsPage struct {
	*api.Outputs
	Path   string // of the list
	Shown  *api.Output
	Source string // address of the file's content
	Kind   string // image, video, audio, text, or "" if it can only be downloaded
	Text   string
}

// TextEnd says how much of the file Text is.
func (p *outputsPage) TextEnd() listEnd {
	shown, size := api.Bytes(len(p.Text)), api.Bytes(p.Shown.Size)
	return cutOff(size > maxFileBytesShown,
		fmt.Sprintf("These are the first %s of %s. Download has all.", formatBytes(shown), formatBytes(size)))
}

// mediaKinds maps file extensions to the kind of element that shows them. The API serves them with a content type that
// cannot run scripts.
var mediaKinds = map[string]string{
	".png": "image", ".jpg": "image", ".jpeg": "image", ".gif": "image", ".webp": "image", ".avif": "image",
	".mp4": "video", ".webm": "video", ".ogv": "video", ".mp3": "audio", ".wav": "audio",
}

func (s *Server) addOutputPages() {
	s.addPage(taskRoute+"/outputs", "outputs", func(v *visit) (string, any, error) {
		p := &outputsPage{Path: pathOf("ui/tasks", v.arg("task"), "outputs")}
		var err error
		p.Outputs, err = v.Client.Outputs(v.ctx(), v.arg("task"))
		if err != nil {
			return "", nil, err
		}
		name := v.query("path")
		if name == "" {
			return "Outputs of " + p.Task, p, nil
		}
		for i := range p.Files {
			if p.Files[i].Path == name && p.Files[i].Error == "" {
				p.Shown = &p.Files[i]
			}
		}
		if p.Shown == nil {
			return "", nil, &api.Problem{
				Status: http.StatusNotFound,
				Title:  "Not found",
				Detail: "Task " + p.Task + " has uploaded no " + name + ".",
			}
		}
		p.Source = "/ui/api/v1/tasks/" + escapeSegment(p.Task) + "/outputs/content?path=" + url.QueryEscape(name)
		p.Kind = mediaKinds[strings.ToLower(path.Ext(name))]
		if p.Kind == "" {
			p.Text, err = v.previewText(p.Task, name)
			if err == nil && p.Text != "" {
				p.Kind = "text"
			}
		}
		return name, p, err
	})
}

// previewText returns the first lines of an output, or "" if it is not text.
func (v *visit) previewText(task, name string) (string, error) {
	file, err := v.ReadOutput(v.ctx(), task, name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxFileBytesShown+1))
	if err != nil {
		return "", err
	}
	if len(text) <= maxFileBytesShown {
		return asText(text, false), nil
	}
	text = text[:maxFileBytesShown]
	if end := bytes.LastIndexByte(text, '\n'); end > 0 {
		text = text[:end+1]
	}
	return asText(text, true), nil
}

// asText returns the start of a file if it is text, and "" if it is binary. If the file was truncated, its last
// character may be incomplete.
func asText(data []byte, truncated bool) string {
	for cut := 1; truncated && cut < utf8.UTFMax && !utf8.Valid(data); cut++ {
		data = data[:len(data)-1]
	}
	if !utf8.Valid(data) || slices.Contains(data, 0) {
		return ""
	}
	return string(data)
}
