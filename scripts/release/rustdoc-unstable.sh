#!/bin/sh
# rustdoc with its unstable options enabled. Setting the variable for all of cargo would rerun build scripts, and so
# recompile the dependencies in the shared build folder.
RUSTC_BOOTSTRAP=1 exec rustdoc "$@"
