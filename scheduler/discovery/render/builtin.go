package render

// Header is the first line of files in formats that allow comments. It must not change: the command line
// recognizes the files of earlier releases by it.
const Header = "# Kept current by perigee endpoints: what is changed here is lost."

// builtIn maps names to templates. Their output is always accepted by the program that reads it, even if
// that program refuses to start with an empty server list or a host name that does not resolve.
var builtIn = map[string]string{
	// Complete backends, to load with another -f on HAProxy's command line.
	"haproxy-servers": Header + `
{{- range .Services}}{{range .Ports}}

backend {{.Backend}}
{{- range .Servers}}
    server {{.Name}} {{.Address}} check init-addr last,libc,none
{{- end}}
{{- end}}{{end}}
`,
	// The number of servers for each port, and each server by its index.
	"haproxy-map": Header + `
{{- range .Services}}{{range .Ports}}{{$key := .Key}}{{$servers := resolved .Servers}}
{{$key}} {{len $servers}}
{{- range $i, $s := $servers}}
{{$key}}/{{$i}} {{$s.Host}} {{$s.Port}}
{{- end}}
{{- end}}{{end}}
`,
	// For an include in nginx's http section. Upstreams must not be empty.
	"nginx": Header + `
{{- range .Services}}{{range .Ports}}

upstream {{.Backend}} {
{{- range resolved .Servers}}
    server {{.Address}};
{{- else}}
    server 127.0.0.1:1 down;
{{- end}}
}
{{- end}}{{end}}
`,
	// A file for the EDS of a single Envoy cluster. A cluster without servers needs an entry without
	// endpoints: if the entry were missing, Envoy would keep the old ones.
	"envoy": `{{with onlyPort .Services -}}
{"resources": [{
  "@type": "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
  "cluster_name": {{json .Backend}},
  "endpoints": [{"lb_endpoints": [
{{- range $i, $s := resolved .Servers}}{{if $i}},{{end}}
    {"endpoint": {"address": {"socket_address": {"address": {{json $s.Host}}, "port_value": {{$s.Port}}}}}}
{{- end}}
  ]}]
}]}
{{end -}}
`,
	"prometheus": `{{prometheus .Services}}`, // for file_sd_configs
	"traefik":    `{{traefik .Services}}`,    // for its file provider
}
