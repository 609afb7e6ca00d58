#!/bin/sh
# Generates the test certificates. Each file holds a self-signed certificate for 127.0.0.1, followed by its key.
set -eu
out=$(realpath "$(dirname "$0")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
printf '%s\n' '[ca]' default_ca=test '[test]' database=index new_certs_dir=. rand_serial=yes default_md=sha256 \
    policy=policy copy_extensions=copy '[policy]' commonName=supplied >ca.cnf
touch index

# NAME CURVE FIRST_YEAR EXPIRY_YEAR
issue() {
    openssl req -new -newkey ec -pkeyopt "ec_paramgen_curve:$2" -noenc -keyout key -out request -subj "/CN=$1" \
        -addext subjectAltName=IP:127.0.0.1
    openssl ca -batch -notext -config ca.cnf -selfsign -keyfile key -in request -out certificate \
        -startdate "${3}0101000000Z" -enddate "${4}0101000000Z"
    cat certificate key >"$out/$1.pem"
}
issue first P-256 2020 2120
issue second P-384 2022 2122
issue p521 P-521 2020 2120
issue expired P-256 1960 2021
openssl x509 -req -in request -key key | cat - key >"$out/version1.pem"
