"""A Django project with one synchronous view."""

import app
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path


def index(request):
    app.step()
    return HttpResponse()


settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"])
urlpatterns = [path("", index)]
wsgi = get_wsgi_application()
asgi = get_asgi_application()
