# The dev container: Rust, and the programs that the handouts use. devcontainer.json adds Docker.
FROM rust:1-bookworm

RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        bridge-utils curl flatbuffers-compiler gdb git iproute2 iputils-ping mininet \
        netcat-openbsd nftables procps python3-flatbuffers python3-venv python3-zmq redis-tools sudo tcpdump \
        vde-wirefilter victoria-metrics \
    && rm -rf /var/lib/apt/lists/*

RUN rustup component add clippy rust-src rustfmt

# The student's account. On a Linux host, the editor gives it the student's own user ID, so that new files belong to them.
# Mininet needs sudo.
RUN useradd --create-home --shell /bin/bash --uid 1000 student \
    && echo 'student ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/student \
    && chmod 440 /etc/sudoers.d/student
