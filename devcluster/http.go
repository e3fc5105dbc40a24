package devcluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/devcluster/wire"
)

const (
	typeJSON     = "application/json"
	typeProtobuf = "application/x-protobuf"
	typeText     = "text/plain; charset=utf-8"
)

// maxBody bounds the size of a call.
const maxBody = 64 << 20

// maxPrealloc bounds the buffer that a Content-Length reserves.
const maxPrealloc = 1 << 20

// message is a Protocol Buffers message of mesos-go.
type message interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// writeText writes a response with a status and, where Mesos has one, a text.
func writeText(w http.ResponseWriter, code int, text string) {
	if text != "" || code >= 400 {
		w.Header().Set("Content-Type", typeText)
	}
	w.WriteHeader(code)
	io.WriteString(w, text) // ignore disconnected clients
}

func writeJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", typeJSON)
	b, err := json.Marshal(value)
	if err != nil {
		writeText(w, http.StatusInternalServerError, err.Error())
		return
	}
	w.Write(b) // ignore disconnected clients
}

// writeMessage writes a message in the format that the client accepts.
func writeMessage(w http.ResponseWriter, format string, m message, asJSON func() any) {
	if format == typeJSON {
		writeJSON(w, asJSON())
		return
	}
	b, err := m.Marshal()
	if err != nil {
		writeText(w, http.StatusInternalServerError, err.Error())
		return
	}
	w.Header().Set("Content-Type", typeProtobuf)
	w.Write(b) // ignore disconnected clients
}

// rejection is an error response.
type rejection struct {
	code int
	text string
}

// readCall reads the body of a POST request. prefix is the endpoint's prefix for errors in JSON
// messages.
func readCall(w http.ResponseWriter, r *http.Request, call message, prefix string) *rejection {
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", "POST")
		return &rejection{
			405, fmt.Sprintf("405 Method Not Allowed. Expecting one of { 'POST' }, but received '%s'.", r.Method),
		}
	}
	format := r.Header.Get("Content-Type")
	if format == "" {
		return &rejection{400, "Expecting 'Content-Type' to be present"}
	}
	if format != typeJSON && format != typeProtobuf {
		return &rejection{415, "Expecting 'Content-Type' of application/json or application/x-protobuf"}
	}
	buf := bytes.NewBuffer(make([]byte, 0, min(r.ContentLength, maxPrealloc)+bytes.MinRead))
	_, err := buf.ReadFrom(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		return &rejection{400, "Failed to read body: " + err.Error()}
	}
	body := buf.Bytes()
	if format == typeProtobuf {
		if call.Unmarshal(body) != nil {
			return &rejection{400, "Failed to parse body into Call protobuf"}
		}
		return nil
	}
	err = wire.Unmarshal(body, call)
	var syntax *wire.SyntaxError
	switch {
	case errors.As(err, &syntax):
		return &rejection{400, "Failed to parse body into JSON: " + err.Error()}
	case err != nil:
		return &rejection{400, prefix + err.Error()}
	}
	return nil
}

const convertErrPrefix = "Failed to convert JSON into Call protobuf: "

// negotiateFormat returns the format of the response, or "" if the client accepts neither.
func negotiateFormat(r *http.Request) string {
	header := r.Header.Get("Accept")
	if header == "" || header == typeJSON {
		return typeJSON
	}
	for _, offered := range []string{typeJSON, typeProtobuf} {
		for _, part := range strings.Split(header, ",") {
			media, params, err := mime.ParseMediaType(part)
			if err != nil {
				continue
			}
			if q, err := strconv.ParseFloat(params["q"], 64); err == nil && q == 0 {
				continue
			}
			if media == offered || media == "*/*" || media == "application/*" {
				return offered
			}
		}
	}
	return ""
}

var notAcceptable = &rejection{406, "Expecting 'Accept' to allow 'application/x-protobuf' or 'application/json'"}

// route removes the optional process name, such as /master, from the path. It returns the longest
// endpoint that is a prefix of the rest.
func route(path, process string, endpoints ...string) string {
	if rest, ok := strings.CutPrefix(path, process); ok && (rest == "" || rest[0] == '/') {
		path = rest
	}
	best := ""
	for _, e := range endpoints {
		if (path == e || strings.HasPrefix(path, e+"/")) && len(e) > len(best) {
			best = e
		}
	}
	return best
}

func notFound(w http.ResponseWriter) { writeText(w, http.StatusNotFound, "404 Not Found.") }

// version returns the response to /version and GET_VERSION.
func version() wire.Object {
	return wire.Object{"version": model.Version, "build_date": "2024-08-23 18:59:00", "build_time": 1724439540.0,
		"build_user": "perigee", "git_sha": "c1b42f79d157aa900be5cbb0c1023f1479962aa7"}
}
