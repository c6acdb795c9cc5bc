# An image that contains only the labs' statically linked programs. There are two ways to build it:
#   docker/build                                            reuses earlier builds; needs no registry on Linux
#   docker build --tag course --file docker/Dockerfile .    compiles in a container; pulls the Rust image

FROM scratch AS compiled-here
# The glob tolerates a missing directory, because older engines build this stage even when it is not the target.
COPY LICENSE-MIT target/stati[c] /

FROM rust:1-bookworm AS compiled-there
WORKDIR /course
COPY . .
RUN PROFILE=release docker/compile /static

FROM scratch
COPY LICENSE-MIT /
COPY --from=compiled-there /static /
