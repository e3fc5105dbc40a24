package strict

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

const (
	// maxDepth is the maximum depth of a tree. A spec has a depth of 5.
	maxDepth = 64
	// maxValues is the maximum number of values in a tree, each of which takes about 200 bytes. The
	// largest request has 5000 runs with 100 parameters each.
	maxValues = 600_000
	// maxFields is the maximum number of fields in one map. An environment may have 1000.
	maxFields = 10_000
)

// SyntaxError describes invalid syntax and its position.
type SyntaxError struct {
	At      Position
	Message string
	TooMany bool // the source has too many values
}

func (e *SyntaxError) Error() string {
	if e.At.Line == 0 {
		return e.Message
	}
	return fmt.Sprintf("line %d, column %d: %s", e.At.Line, e.At.Column, e.Message)
}

// ParseJSON parses data, a single JSON value in an encoding that ToUTF8 accepts. The caller must limit its size; the
// size and depth of the tree are limited here. Repeated fields are kept, so that Decode can report them. An error is a
// *SyntaxError.
func ParseJSON(data []byte) (*Node, error) { return ParseJSONContext(context.Background(), data) }

// ParseJSONContext is like ParseJSON, but returns the error of ctx once that is done.
func ParseJSONContext(ctx context.Context, data []byte) (*Node, error) {
	data, err := ToUTF8(data)
	if err != nil {
		return nil, err
	}
	r := &jsonReader{
		ctx: ctx, data: data, dec: json.NewDecoder(bytes.NewReader(data)), at: Position{Line: 1, Column: 1},
	}
	r.dec.UseNumber()
	n, err := r.parseValue(0)
	if err != nil {
		return nil, err
	}
	at := r.nextPos()
	if _, err := r.dec.Token(); !errors.Is(err, io.EOF) {
		message := "unexpected text after the end of the value"
		if name := invisibleAt(data, r.offset); name != "" {
			message = invisibleMessage(name)
		}
		return nil, &SyntaxError{At: at, Message: message}
	}
	return n, nil
}

type jsonReader struct {
	ctx  context.Context
	data []byte
	dec  *json.Decoder
	// at is the position of the byte at offset. Both only move forward.
	at     Position
	offset int
	values int // in the tree so far
}

// nextPos returns the position of the next token.
func (r *jsonReader) nextPos() Position {
	end := int(r.dec.InputOffset())
	for end < len(r.data) && bytes.IndexByte([]byte(" \t\r\n,:"), r.data[end]) >= 0 {
		end++
	}
	return r.advanceTo(end)
}

// advanceTo moves the current position forward to the offset end, and returns it.
func (r *jsonReader) advanceTo(end int) Position {
	for ; r.offset < end; r.offset++ {
		switch c := r.data[r.offset]; {
		case c == '\n':
			r.at = Position{Line: r.at.Line + 1, Column: 1}
		case utf8.RuneStart(c):
			r.at.Column++
		}
	}
	return r.at
}

func (r *jsonReader) fail(format string, args ...any) error {
	return &SyntaxError{At: r.nextPos(), Message: fmt.Sprintf(format, args...)}
}

func (r *jsonReader) limitError(format string, limit int) error {
	return &SyntaxError{At: r.nextPos(), Message: fmt.Sprintf(format, limit), TooMany: true}
}

func (r *jsonReader) token() (json.Token, error) {
	t, err := r.dec.Token()
	var syntax *json.SyntaxError
	switch {
	case err == nil:
		return t, nil
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		r.advanceTo(len(r.data))
		return nil, &SyntaxError{At: r.at, Message: "ends in the middle of a JSON value"}
	case errors.As(err, &syntax):
		return nil, r.syntaxError(syntax)
	}
	return nil, r.fail("is not JSON: %v", err)
}

// syntaxError returns an error with the position of invalid JSON, which the decoder's own errors lack.
func (r *jsonReader) syntaxError(err *json.SyntaxError) error {
	errors.As(json.Unmarshal(r.data, new(json.RawMessage)), &err)
	read := r.data[:min(int(err.Offset), len(r.data))] // ends with the invalid character
	_, size := utf8.DecodeLastRune(read)
	offset := len(read) - size
	message := "is not JSON: " + err.Error()
	if name := invisibleAt(r.data, offset); name != "" {
		message = invisibleMessage(name)
	}
	return &SyntaxError{At: PositionOf(r.data, offset), Message: message}
}

func invisibleAt(data []byte, offset int) string {
	c, _ := utf8.DecodeRune(data[offset:])
	return DescribeInvisible(c)
}

func invisibleMessage(blank string) string {
	return "has " + blank + ", which is not a space in JSON: write a space"
}

func (r *jsonReader) parseValue(depth int) (*Node, error) {
	if depth > maxDepth {
		return nil, r.fail("is nested more than %d levels deep", maxDepth)
	}
	r.values++
	if r.values > maxValues {
		return nil, r.limitError("has more than %d values", maxValues)
	}
	if err := r.ctx.Err(); err != nil {
		return nil, err
	}
	n := &Node{At: r.nextPos()}
	t, err := r.token()
	if err != nil {
		return nil, err
	}
	switch t := t.(type) {
	case json.Delim:
		if t == '{' {
			n.Kind = Map
			err = r.parseMap(n, depth)
		} else {
			n.Kind = List
			err = r.parseList(n, depth)
		}
	case bool:
		n.Kind, n.Text = Bool, fmt.Sprint(t)
	case json.Number:
		n.Kind, n.Text = Number, t.String()
	case string:
		n.Kind, n.Text = String, t
	}
	return n, err
}

func (r *jsonReader) parseList(n *Node, depth int) error {
	for r.dec.More() {
		item, err := r.parseValue(depth + 1)
		if err != nil {
			return err
		}
		n.Items = append(n.Items, item)
	}
	_, err := r.token()
	return err
}

func (r *jsonReader) parseMap(n *Node, depth int) error {
	for r.dec.More() {
		at := r.nextPos()
		if len(n.Fields) == maxFields {
			return r.limitError("has more than %d fields in one map", maxFields)
		}
		name, err := r.token()
		if err != nil {
			return err
		}
		v, err := r.parseValue(depth + 1)
		if err != nil {
			return err
		}
		n.Fields = append(n.Fields, Field{Name: name.(string), At: at, Value: v})
	}
	_, err := r.token()
	return err
}
