package httpapi

import (
	"reflect"

	"github.com/danielgtaylor/huma/v2"
)

// content describes a response that is not one JSON document of the API.
type content struct {
	mediaType string       // such as text/event-stream
	line      reflect.Type // type of each line; nil if the content is not line-delimited
	schema    *huma.Schema // for third-party formats

	upgrades bool // the connection becomes a WebSocket
}

var (
	serverSentEvents = &content{mediaType: "text/event-stream"}
	octets           = &content{mediaType: "application/octet-stream"}
	webSocket        = &content{upgrades: true}

	prometheusTargets = &content{mediaType: "application/json",
		schema: &huma.Schema{Type: huma.TypeArray, Items: &huma.Schema{
			Type: huma.TypeObject, Required: []string{"targets", "labels"}, Properties: map[string]*huma.Schema{
				"targets": {
					Type:        huma.TypeArray,
					Items:       &huma.Schema{Type: huma.TypeString},
					Description: "host:port of one instance",
				},
				"labels": {
					Type:                 huma.TypeObject,
					AdditionalProperties: &huma.Schema{Type: huma.TypeString},
					Description:          "Labels for relabelling, such as __meta_perigee_job",
				},
			}}}}
	traefikServices = &content{mediaType: "application/json", schema: &huma.Schema{
		Type: huma.TypeObject, Description: "A dynamic configuration of Traefik 3, with http.services"}}
)

const ndjsonType = "application/x-ndjson"

// linesOf describes a response with one JSON object per line.
func linesOf[T any]() *content { return &content{mediaType: ndjsonType, line: reflect.TypeFor[T]()} }

// describe adds the content to the description of a response.
func (c *content) describe(r *huma.Response, schemas huma.Registry) {
	schema := c.schema
	switch {
	case c.line != nil:
		r.Description = "One JSON object per line"
		schema = schemas.Schema(c.line, true, "")
	case schema == nil:
		schema = &huma.Schema{Type: huma.TypeString}
	}
	r.Content = map[string]*huma.MediaType{c.mediaType: {Schema: schema}}
}
